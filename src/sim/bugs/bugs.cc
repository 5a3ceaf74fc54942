#include "sim/bugs/bugs.h"

#include <utility>

namespace quorate::sim {

std::string_view SeededBug::owner() const {
  return protocol ? consensus::ProtocolName(*protocol) : "shared";
}

#ifdef QUORATE_BUGS
// Each of these omits one condition under which a forwarded read needs no round.
static void AddReadRequestBugs(std::vector<SeededBug>* bugs) {
  using enum consensus::Protocol;
  const auto add = [bugs](consensus::Protocol protocol, const char* name, const char* mistake) {
    bugs->push_back({std::string(ProtocolName(protocol)) + "_read_request_" + name,
                     mistake,
                     "Raft thesis 6.4; consensus/reads.h",
                     {"linearizability", "revision"},
                     protocol});
  };
  for (const consensus::Protocol protocol : {kRaft, kPaxos, kZab}) {
    add(protocol, "answered_early", "a leader answers a forwarded read before it knows the commit index");
    add(protocol, "confirms_round", "a forwarded read confirms reads that began after it was sent");
    add(protocol, "ignores_former_voters", "during a membership change, the new voters confirm a forwarded read");
    add(protocol, "of_learner_counts", "a learner's forwarded read counts as a confirmation");
    add(protocol, "of_other_leader_counts", "a forwarded read of another term, ballot or epoch is a confirmation");
  }
  add(kPaxos, "needs_phase1_quorum", "a phase 1 quorum confirms a forwarded read");
}
#endif

const std::vector<SeededBug>& SeededBugs() {
  static const std::vector<SeededBug> all = [] {
    std::vector<SeededBug> bugs;
#ifdef QUORATE_BUGS
    using consensus::Protocol;
    using Listed = std::pair<std::optional<Protocol>, std::vector<SeededBug> (*)()>;
    for (const auto& [protocol, list] : {Listed{Protocol::kRaft, &RaftBugs}, Listed{Protocol::kPaxos, &PaxosBugs},
                                         Listed{Protocol::kZab, &ZabBugs}, Listed{std::nullopt, &SharedBugs}}) {
      for (SeededBug& bug : list()) {
        bug.protocol = protocol;
        bugs.push_back(std::move(bug));
      }
    }
    AddReadRequestBugs(&bugs);
    for (SeededBug& bug : PastBugs()) bugs.push_back(std::move(bug));
    for (SeededBug& bug : PastMemberBugs()) bugs.push_back(std::move(bug));
    for (SeededBug& bug : PastAdmissionBugs()) bugs.push_back(std::move(bug));
#endif
    return bugs;
  }();
  return all;
}

const SeededBug* FindSeededBug(const std::string& name) {
  for (const SeededBug& bug : SeededBugs()) {
    if (bug.name == name) return &bug;
  }
  return nullptr;
}

}  // namespace quorate::sim
