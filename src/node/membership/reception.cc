#include "node/membership/reception.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "node/directory/lineage.h"

namespace quorate::server {
namespace {

bool IsAt(const coord::MemberInfo& member, const HostPort& peer) {
  const std::vector<Member> addresses = AddressesOf({member});
  return !addresses.empty() && addresses.front().peer == peer;
}

}  // namespace

JoinHandler::JoinHandler(const ServeConfig& config, host::GroupHost& host, MemberReplacer& replacer, Peers peers)
    : config_(config), host_(host), replacer_(replacer), peers_(std::move(peers)) {}

std::string JoinHandler::HandleRequest(std::string_view question) {
  if (const std::optional<Claim> claim = DecodeClaim(question)) {
    if (!ComesFrom(config_.token, claim->token)) return EncodeStanding(Standing::kNone);
    return EncodeStanding(claim->founder ? OfFounder(*claim) : ReplaceLostMember(claim->who));
  }
  if (!host_.catch_up_state().now()) return {};  // it would tell of a former time
  if (const std::optional<JoinRequest> request = DecodeJoinRequest(question)) {
    return EncodeJoinAnswer(AnswerJoin(*request, Known(*request)));
  }
  JoinAnswer answer;
  answer.refusal = "the question is of a version that member " + config_.name + " does not understand";
  return EncodeJoinAnswer(answer);
}

// A name says that a member has started. One that lost its disk before it could tell its name has started too.
JoinHost JoinHandler::Known(const JoinRequest& asking) const {
  JoinHost known{config_.cluster, config_.token, std::string(consensus::ProtocolName(config_.protocol)),
                 host_.machine().feature_level(), host_.backend().members()};
  for (coord::MemberInfo& member : known.members) {
    if (member.name.empty() && IsAt(member, asking.peer) && peers_.met(member.id)) member.name = asking.name;
  }
  return known;
}

// Needs no leader: two of three that come back empty must not begin a cluster beside the one that is left.
Standing JoinHandler::OfFounder(const Claim& claim) const {
  if (SupersededBy(config_.token).contains(claim.cluster)) return Standing::kBegun;
  const JoinHost known = Known(claim.who);
  const auto any = [&](const auto& is) { return std::any_of(known.members.begin(), known.members.end(), is); };
  if (claim.cluster == config_.cluster) {
    const bool awaited = !peers_.met(claim.founder) && any([&](const auto& one) { return one.id == claim.founder; });
    return awaited ? Standing::kNone : Standing::kBegun;
  }
  // Its list is not the first one: addresses have changed since, or the cluster was restored.
  const bool has_place = any([&](const auto& one) { return IsAt(one, claim.who.peer); });
  return has_place && known.feature_level >= coord::kMembersLevel ? Standing::kBegun : Standing::kNone;
}

Standing JoinHandler::ReplaceLostMember(const JoinRequest& who) {
  const JoinHost known = Known(who);
  const bool fits = !who.name.empty() && who.protocol == known.protocol && who.feature_level >= known.feature_level;
  if (!fits || !host_.catch_up_state().now() || known.feature_level < coord::kMembersLevel) return Standing::kNone;
  for (const coord::MemberInfo& member : known.members) {
    if (member.name != who.name || !IsAt(member, who.peer)) continue;
    if (member.id == config_.self || peers_.linked(member.id)) break;
    replacer_.Replace(member, "has come back without its data");
    return Standing::kReplacing;
  }
  return Standing::kNone;
}

}  // namespace quorate::server
