#include "consensus/quorum.h"

namespace quorate::consensus {

bool IsVoter(const Membership& members, ReplicaId replica) {
  return std::binary_search(members.voters.begin(), members.voters.end(), replica) ||
         std::binary_search(members.outgoing.begin(), members.outgoing.end(), replica);
}

bool IsQuorumOfTwo(const Membership& members, ReplicaId one, ReplicaId other) {
  const auto answered = [one, other](ReplicaId voter) {
    return voter == one || voter == other ? Answer::kYes : Answer::kNo;
  };
  return ResultOfVote(members, answered) == VoteResult::kWon;
}

std::vector<ReplicaId> AllReplicas(const Membership& members) {
  std::vector<ReplicaId> all = members.voters;
  all.insert(all.end(), members.outgoing.begin(), members.outgoing.end());
  all.insert(all.end(), members.learners.begin(), members.learners.end());
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

}  // namespace quorate::consensus
