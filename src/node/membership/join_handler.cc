#include "node/membership/join_handler.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "node/directory/lineage.h"

namespace quorate::server {
namespace {

bool HasPeerAddress(const coord::MemberInfo& member, const HostPort& peer) {
  const std::vector<Member> addresses = AddressesOf({member});
  return !addresses.empty() && addresses.front().peer == peer;
}

}  // namespace

JoinHandler::JoinHandler(const ServeConfig& config, host::GroupHost& host, MemberReplacer& replacer, PeerHooks peers)
    : config_(config), host_(host), replacer_(replacer), peers_(std::move(peers)) {}

std::string JoinHandler::HandleRequest(std::string_view encoded) {
  if (const std::optional<Claim> claim = DecodeClaim(encoded)) {
    // A restore that was not given the cluster's token stores the default. The nodes still start with the usual one.
    const bool stores_default_token = OriginOf(config_.token) == ServeFlags().cluster_token;
    const bool has_token =
        TokenDerivesFrom(config_.token, claim->token) || (stores_default_token && claim->token == config_.flag_token);
    if (claim->founder) return EncodeStanding(has_token ? HandleFounderClaim(*claim) : StandingOfStranger());
    return EncodeStanding(has_token ? ReplaceLostMember(claim->who) : Standing::kNone);
  }
  if (const std::optional<LossReport> report = DecodeLossReport(encoded))
    return EncodeStanding(HandleLossReport(*report));
  if (!host_.catch_up_state().caught_up()) return {};  // The member table may be stale.
  if (const std::optional<JoinRequest> request = DecodeJoinRequest(encoded)) {
    return EncodeJoinAnswer(AnswerJoin(*request, MakeJoinHost(*request)));
  }
  JoinAnswer answer;
  answer.refusal = "the question is of a version that member " + config_.name + " does not understand";
  return EncodeJoinAnswer(answer);
}

// A member that has a name counts as started. A member that lost its disk before it published its name has started too,
// so it is given the name from the request.
JoinHost JoinHandler::MakeJoinHost(const JoinRequest& request) const {
  JoinHost cluster{config_.cluster, config_.token, std::string(consensus::ProtocolName(config_.protocol)),
                   host_.machine().feature_level(), host_.backend().members()};
  for (coord::MemberInfo& member : cluster.members) {
    if (member.name.empty() && HasPeerAddress(member, request.peer) && peers_.was_ever_seen(member.id))
      member.name = request.name;
  }
  return cluster;
}

// Tells a node that is about to bootstrap whether the cluster already exists. This must work without a leader: if two
// of three members restart with empty disks, they must not bootstrap a second cluster beside the survivor.
Standing JoinHandler::HandleFounderClaim(const Claim& claim) const {
  if (SupersededClusters(config_.token).contains(claim.cluster)) return Standing::kBegun;
  const JoinHost cluster = MakeJoinHost(claim.who);
  const auto any_member = [&](const auto& predicate) {
    return std::any_of(cluster.members.begin(), cluster.members.end(), predicate);
  };
  if (claim.cluster == config_.cluster) {
    // A cluster that was switched from etcd has the id that its flags compute, but all its members have had data.
    const bool first_start = !SwitchedAt(config_.token) && !peers_.was_ever_seen(claim.founder) &&
                             any_member([&](const auto& member) { return member.id == claim.founder; });
    return first_start ? Standing::kNone : Standing::kBegun;
  }
  // The sender computed a different cluster id. Either addresses changed after the bootstrap, or the cluster was
  // restored.
  const bool is_member = any_member([&](const auto& member) { return HasPeerAddress(member, claim.who.peer); });
  return is_member && HasData() ? Standing::kBegun : StandingOfStranger();
}

// A founder that has never been part of a majority has no data. Its flags may be the wrong ones, so it stops nobody.
bool JoinHandler::HasData() const {
  return host_.machine().applied() || host_.group().status().last_index;
}

Standing JoinHandler::StandingOfStranger() const {
  return HasData() ? Standing::kOtherCluster : Standing::kNone;
}

Standing JoinHandler::ReplaceLostMember(const JoinRequest& request) {
  const JoinHost cluster = MakeJoinHost(request);
  const bool compatible =
      !request.name.empty() && request.protocol == cluster.protocol && request.feature_level >= cluster.feature_level;
  if (!compatible || !host_.catch_up_state().caught_up()) return Standing::kNone;
  for (const coord::MemberInfo& member : cluster.members) {
    if (member.name != request.name || !HasPeerAddress(member, request.peer)) continue;
    if (member.id == config_.self || peers_.is_linked(member.id)) break;
    replacer_.Replace(member, "has restarted without its data");
    return Standing::kReplacing;
  }
  return Standing::kNone;
}

// The sender sets its data aside when it hears kReplaced, so only a node that has a leader to refill it says that.
Standing JoinHandler::HandleLossReport(const LossReport& report) {
  const bool can_refill = host_.catch_up_state().caught_up() && host_.group().leadership().established;
  const Standing replaced = can_refill ? Standing::kReplaced : Standing::kNone;
  if (SupersededClusters(config_.token).contains(report.cluster)) return replaced;
  if (report.cluster != config_.cluster || OriginOf(report.token) != OriginOf(config_.token)) return Standing::kNone;

  const std::vector<coord::MemberInfo> members = host_.backend().members();
  const auto member = std::ranges::find(members, report.member, &coord::MemberInfo::id);
  if (member == members.end()) return replaced;
  if (!HasPeerAddress(*member, report.peer)) return Standing::kNone;
  if (member->id != config_.self && !peers_.is_linked(member->id)) replacer_.OnLossReport(report);
  return Standing::kReplacing;
}

}  // namespace quorate::server
