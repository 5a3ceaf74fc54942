#include "host/membership/group_control.h"

#include <utility>

#include "host/peers/reachability.h"

namespace quorate::members {
namespace {

// A learner that is this close votes: what is still missing is sent within moments, and no commit waits long for it.
constexpr std::uint64_t kBehindMax = 1000;  // entries

}  // namespace

bool GroupControl::leads() const {
  const consensus::Leadership leadership = group_.leadership();
  return leadership.role == consensus::Role::kLeader && leadership.established;
}

std::set<ReplicaId> GroupControl::CaughtUp() const {
  std::set<ReplicaId> caught_up;
  const LogIndex commit = group_.decided();
  for (const auto& [id, peer] : group_.progress()) {
    if (!peers_.IsReachable(id)) continue;
    if (peer.live && !peer.snapshot && peer.match && peer.match.value + kBehindMax >= commit.value)
      caught_up.insert(id);
  }
  return caught_up;
}

bool GroupControl::HasWorkingMajority(const std::vector<ReplicaId>& voters) const {
  return host::Reachability::Current(peers_).HasWorkingMajority(voters);
}

bool GroupControl::MayLead(ReplicaId voter, const std::vector<ReplicaId>& voters) const {
  return host::Reachability::Current(peers_).FitnessToLead(voter, voters) != replica::LeaderFitness::kUnfit;
}

void GroupControl::Change(consensus::Membership target, std::function<void()> done) {
  group_.ChangeMembers(std::move(target), 0, [done = std::move(done)](replica::Fate) { done(); });
}

void GroupControl::TransferLeadership(ReplicaId to) {
  group_.TransferLeadership(to, 0, [](replica::Fate) {});
}

}  // namespace quorate::members
