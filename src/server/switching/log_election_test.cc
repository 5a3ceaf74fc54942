#include "server/switching/log_election.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <vector>

#include "base/testing/golden_bytes.h"
#include "env/disk_testing.h"
#include "env/memory_disk.h"
#include "node/directory/sealed_file.h"
#include "server/switching/switch_files.h"

namespace quorate::server::switching {
namespace {

SwitchState MakeState(std::uint64_t id, LogEnd end, const std::vector<std::uint64_t>& voters,
                      const std::vector<std::uint64_t>& previous_voters = {}) {
  SwitchState state;
  state.cluster = ClusterId(7);
  state.log = {ReplicaId(id), end, {}};
  for (const std::uint64_t voter : voters)
    state.log.membership.members.push_back({ReplicaId(voter), "", {}, {}, false});
  for (const std::uint64_t voter : previous_voters) state.log.membership.previous_voters.emplace_back(voter);
  return state;
}

std::uint64_t WinnerAmong(const std::vector<SwitchState>& states) {
  const LogSummary* winner = WinningLog(states);
  return winner == nullptr ? 0 : winner->owner.value;
}

TEST(LogElectionTest, HigherTermWinsOverLongerLog) {
  EXPECT_EQ(WinnerAmong({MakeState(1, {2, 90}, {1, 2, 3}), MakeState(2, {3, 80}, {1, 2, 3})}), 2u);
  EXPECT_EQ(WinnerAmong({MakeState(1, {2, 90}, {1, 2, 3})}), 0u);
}

TEST(LogElectionTest, PendingMembershipChangeNeedsBothMajorities) {
  const SwitchState longest = MakeState(2, {2, 9}, {1, 2, 3}, {1, 2});
  const SwitchState added = MakeState(3, {0, 0}, {});
  EXPECT_EQ(WinnerAmong({longest, added}), 0u);
  EXPECT_EQ(WinnerAmong({longest, added, MakeState(1, {2, 8}, {1, 2})}), 2u);
}

TEST(LogElectionTest, LearnerNeitherWinsNorCounts) {
  SwitchState learner = MakeState(4, {2, 9}, {1, 2, 3, 4});
  learner.log.membership.members.back().learner = true;
  const SwitchState voter = MakeState(1, {2, 8}, {1, 2, 3});
  EXPECT_EQ(WinnerAmong({learner, voter}), 0u);
  EXPECT_EQ(WinnerAmong({learner, voter, MakeState(2, {2, 7}, {1, 2, 3})}), 1u);
}

TEST(LogElectionTest, MemberChangesNothingUntilAMajorityWaits) {
  const SwitchState self = MakeState(1, {2, 9}, {1, 2, 3, 4, 5});
  SwitchState other = MakeState(2, {2, 9}, {1, 2, 3, 4, 5});
  other.phase = Phase::kCommitted;
  EXPECT_EQ(NextState(self, {other}), self);
  EXPECT_EQ(NextState(self, {other, MakeState(3, {2, 9}, {1, 2, 3, 4, 5})}).phase, Phase::kCommitted);
}

// A stopped etcd cluster. A majority of the voters has the committed entries. Some members have an uncommitted tail,
// which may add or remove a voter.
class ElectionModel {
 public:
  static constexpr LogEnd kCommittedEnd{2, 10};

  explicit ElectionModel(std::uint64_t seed) : random_(seed) {
    const std::uint64_t size = 2 + Below(4);
    std::vector<std::uint64_t> voters;
    for (std::uint64_t id = 1; id <= size; ++id) voters.push_back(id);
    std::vector<std::uint64_t> grown = voters, shrunk = voters;
    grown.push_back(size + 1);
    shrunk.erase(shrunk.begin() + static_cast<std::ptrdiff_t>(Below(size)));
    for (std::uint64_t id = 1; id <= size + 1; ++id) {
      std::uint64_t kind = Below(id <= size / 2 + 1 ? 4 : 6);
      if (id > size && kind == 3) kind = 2;  // Only the leader that adds this member sends it a later term's entries.
      if (kind == 0) Add(MakeState(id, kCommittedEnd, voters));
      if (kind == 1) Add(MakeState(id, {2, 11 + Below(3)}, voters));
      if (kind == 2) Add(MakeState(id, {3, 12 + Below(3)}, grown, voters));
      if (kind == 3 && shrunk.size() > 1) Add(MakeState(id, {4, 12 + Below(3)}, shrunk, voters));
      if (kind == 3 && shrunk.size() == 1) Add(MakeState(id, kCommittedEnd, voters));
      if (kind >= 4) Add(MakeState(id, {2, 9}, voters));
    }
  }

  // One member takes a step. If `reliable` is false, it sees old states, and misses some members.
  void Step(bool reliable) {
    const std::size_t self = Below(histories_.size());
    std::vector<SwitchState> seen;
    for (std::size_t other = 0; other < histories_.size(); ++other) {
      const std::vector<SwitchState>& history = histories_[other];
      if (other == self || (!reliable && Below(3) == 0)) continue;
      seen.push_back(reliable || Below(4) != 0 ? history.back() : history[Below(history.size())]);
    }
    const SwitchState next = NextState(histories_[self].back(), seen);
    if (!reliable && Below(5) == 0) return;  // The member crashes before the state is durable.
    if (next != histories_[self].back()) histories_[self].push_back(next);
    seen.push_back(next);
    if (const LogSummary* log = ChosenLog(seen)) {
      chosen_.insert(log->owner);
      EXPECT_GE(log->end, kCommittedEnd);
    }
  }

  const std::set<ReplicaId>& chosen() const { return chosen_; }

 private:
  std::uint64_t Below(std::uint64_t bound) { return random_() % bound; }
  void Add(const SwitchState& state) { histories_.push_back({state}); }

  std::mt19937_64 random_;
  std::vector<std::vector<SwitchState>> histories_;  // All states that each member has published.
  std::set<ReplicaId> chosen_;
};

TEST(LogElectionTest, ExactlyOneCompleteLogIsChosenDespiteCrashesAndStaleStates) {
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    SCOPED_TRACE(seed);
    ElectionModel model(seed);
    for (std::uint64_t step = 0; step < seed % 120; ++step) model.Step(/*reliable=*/false);
    for (int step = 0; step < 150; ++step) model.Step(/*reliable=*/true);
    ASSERT_EQ(model.chosen().size(), 1u);
  }
}

TEST(LogElectionTest, SavedStateMatchesTheGoldenFileAndEveryPrefixIsRejected) {
  SwitchState state = MakeState(1, {2, 300}, {1, 2}, {1});
  state.log.membership.members[1] = {ReplicaId(2), "b", {"u"}, {}, true};
  state.phase = Phase::kCommitted;
  state.promised = {2, ReplicaId(1)};
  state.accepted_ballot = {1, ReplicaId(1)};
  state.accepted = MakeState(1, {2, 300}, {}).log;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ServeConfig config;
  const std::unique_ptr<OldServer> etcd = MakeEtcdServer(config);
  ASSERT_TRUE(SaveSwitchState(disk, state, *etcd).ok());
  std::ifstream golden("tests/formats/switch-1", std::ios::binary);
  EXPECT_EQ(HexBytes(*ReadWhole(disk, "switch")), HexBytes(std::string(std::istreambuf_iterator<char>(golden), {})));
  EXPECT_EQ(*LoadSwitchState(disk, *etcd), state);
  const std::string encoded = EncodeSwitchState(state);
  for (std::size_t size = 0; size < encoded.size(); ++size)
    EXPECT_FALSE(DecodeSwitchState(encoded.substr(0, size))) << size;
}

}  // namespace
}  // namespace quorate::server::switching
