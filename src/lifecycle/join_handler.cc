#include "lifecycle/join_handler.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "lifecycle/lineage.h"

namespace quorate::server {
namespace {

bool HasPeerAddress(const coord::MemberInfo& member, const HostPort& peer) {
  const std::vector<Member> addresses = AddressesOf({member});
  return !addresses.empty() && addresses.front().peer == peer;
}

}  // namespace

JoinAnswer AnswerJoin(const JoinRequest& request, const JoinHost& host) {
  JoinAnswer answer;
  if (request.protocol != host.protocol) {
    answer.refusal = "the cluster runs " + host.protocol + ": start this member with --protocol " + host.protocol;
    return answer;
  }
  if (request.feature_level < host.feature_level) {
    answer.refusal = "the cluster is at feature level " + std::to_string(host.feature_level) + ", this build knows " +
                     std::to_string(request.feature_level) +
                     ": use the build that the others run, or a newer one, and no lower --feature-level-max";
    return answer;
  }
  for (const coord::MemberInfo& member : host.members) {
    const std::vector<Member> addresses = AddressesOf({member});
    if (addresses.empty() || addresses.front().peer != request.peer) continue;
    if (!member.name.empty()) {
      answer.refusal = "member " + member.name + " at " + request.peer.ToString() +
                       " has started before, with another data directory. Bring that directory back; or, if it is "
                       "lost, replace the member: quorate member replace " +
                       member.name;
      return answer;
    }
    answer.cluster = host.cluster;
    answer.token = host.token;
    answer.self = member.id;
    answer.members = AddressesOf(host.members);
    return answer;
  }
  answer.unknown = true;
  answer.refusal =
      "you are not a member: run quorate member add " + request.name + " --peer " + request.peer.ToString() + " first";
  return answer;
}

std::string JoinHandler::HandleRequest(std::string_view encoded) {
  if (const std::optional<Claim> claim = DecodeClaim(encoded)) {
    const bool has_token = TokenDerivesFrom(identity_.token, claim->token) || claim->token == identity_.other_token;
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
  answer.refusal = "the question is of a version that member " + identity_.name + " does not understand";
  return EncodeJoinAnswer(answer);
}

// A member that has a name counts as started. A member that lost its disk before it published its name has started too,
// so it is given the name from the request.
JoinHost JoinHandler::MakeJoinHost(const JoinRequest& request) const {
  JoinHost cluster{identity_.cluster, identity_.token, std::string(consensus::ProtocolName(identity_.protocol)),
                   host_.machine().feature_level(), host_.backend().members()};
  for (coord::MemberInfo& member : cluster.members) {
    if (member.name.empty() && HasPeerAddress(member, request.peer) && gate_.WasEverSeen(member.id))
      member.name = request.name;
  }
  return cluster;
}

// Tells a node that is about to bootstrap whether the cluster already exists. This must work without a leader: if two
// of three members restart with empty disks, they must not bootstrap a second cluster beside the survivor.
Standing JoinHandler::HandleFounderClaim(const Claim& claim) const {
  if (SupersededClusters(identity_.token).contains(claim.cluster)) return Standing::kBegun;
  const JoinHost cluster = MakeJoinHost(claim.who);
  const auto any_member = [&](const auto& predicate) {
    return std::any_of(cluster.members.begin(), cluster.members.end(), predicate);
  };
  if (claim.cluster == identity_.cluster) {
    // A cluster that was switched in place may have the id that its flags compute, but all its members have had data.
    const bool first_start = !SwitchedAt(identity_.token) && !gate_.WasEverSeen(claim.founder) &&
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
    if (member.id == identity_.self || host_.peers().IsLinked(member.id)) break;
    replacer_.Replace(member, "has restarted without its data");
    return Standing::kReplacing;
  }
  return Standing::kNone;
}

// The sender sets its data aside when it hears kReplaced, so only a node that has a leader to refill it says that.
Standing JoinHandler::HandleLossReport(const LossReport& report) {
  const bool can_refill = host_.catch_up_state().caught_up() && host_.group().leadership().established;
  const Standing replaced = can_refill ? Standing::kReplaced : Standing::kNone;
  if (SupersededClusters(identity_.token).contains(report.cluster)) return replaced;
  if (report.cluster != identity_.cluster || OriginOf(report.token) != OriginOf(identity_.token))
    return Standing::kNone;

  const std::vector<coord::MemberInfo> members = host_.backend().members();
  const auto member = std::ranges::find(members, report.member, &coord::MemberInfo::id);
  if (member == members.end()) return replaced;
  if (!HasPeerAddress(*member, report.peer)) return Standing::kNone;
  if (member->id != identity_.self && !host_.peers().IsLinked(member->id)) replacer_.OnLossReport(report);
  return Standing::kReplacing;
}

}  // namespace quorate::server
