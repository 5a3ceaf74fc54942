#include "frontend/zookeeper/session_renewer.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/time_units.h"
#include "host/member_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

struct SessionRenewerTest : testing::Test, host::TestMember {
  using ProposalTimes = std::map<ConnectionId, std::uint64_t>;

  SessionRenewerTest() {
    renewer.emplace(backend, executor, clock, [this](ConnectionId id, std::uint64_t proposed_ns) {
      renewed_ms[id] = (proposed_ns - start_ns) / kMillisecond;
    });
  }
  void Add(ConnectionId id, std::uint64_t not_before_ms, std::uint64_t deadline_ms) {
    renewer->Add(start_ns + not_before_ms * kMillisecond, {SessionId(id), id, start_ns + deadline_ms * kMillisecond});
  }

  const std::uint64_t start_ns = clock.now_ns;
  ProposalTimes renewed_ms;
  std::optional<SessionRenewer> renewer;
};

TEST_F(SessionRenewerTest, RenewalsThatAreDueTogetherShareOneProposal) {
  Add(1, 300, 5'000);
  Add(2, 100, 5'000);
  Add(3, 100, 5'000);
  AdvanceTime(kSecond);
  EXPECT_EQ(renewed_ms, (ProposalTimes{{1, 300}, {2, 100}, {3, 100}}));
  EXPECT_EQ(group.proposals, 2);
}

TEST_F(SessionRenewerTest, FailedRenewalIsRetriedOnlyUntilItsDeadline) {
  group.fate = replica::Fate::kTimedOut;
  Add(1, 0, 200);
  Add(2, 0, 5'000);
  AdvanceTime(200 * kMillisecond);
  group.fate = replica::Fate::kApplied;
  AdvanceTime(kSecond);
  EXPECT_EQ(renewed_ms, (ProposalTimes{{2, 250}}));
}

TEST_F(SessionRenewerTest, DestructionWithPendingRenewalsLeavesNoTimer) {
  const std::size_t timers = executor.waiting();
  Add(1, 0, 5'000);
  Add(2, 0, 5'000);
  renewer.reset();
  EXPECT_EQ(executor.waiting(), timers);
}

TEST_F(SessionRenewerTest, ProposalHoldsAtMostFiveThousandRenewalsAndNoTimerRemainsAfterTheLast) {
  const std::size_t timers = executor.waiting();
  for (ConnectionId id = 1; id <= 5'001; ++id) Add(id, 0, 5'000);
  executor.RunFor(20 * kMillisecond);
  EXPECT_EQ(renewed_ms.size(), 5'000U);
  executor.RunFor(20 * kMillisecond);
  EXPECT_EQ(renewed_ms.size(), 5'001U);
  EXPECT_EQ(executor.waiting(), timers);
}

TEST_F(SessionRenewerTest, ProposalNamesItsSessionsAndHasTheirEarliestDeadlineButAtLeastTwentyMilliseconds) {
  struct RecordingGroup : replica::IdleGroup {
    void Propose(std::string command, std::uint64_t deadline, std::function<void(replica::ProposeResult)>) override {
      sessions = std::get<coord::RenewSessionsRequest>(coord::DecodeCommand(Bytes(std::move(command)))->body).ids;
      deadline_ns = deadline;
    }
    std::vector<SessionId> sessions;
    std::uint64_t deadline_ns = 0;
  } recorder;
  host::GroupBackend recorded(host::ThreeMemberOptions(), recorder, *machine, initializer, catch_up_state, executor,
                              clock, hooks.problems, guards, downloads);
  renewer.emplace(recorded, executor, clock, nullptr);
  for (const auto& [deadline_ms, expected_ms] : {std::pair(700U, 700U), std::pair(5U, 20U)}) {
    Add(1, 0, 900);
    Add(2, 0, deadline_ms);
    executor.RunFor(20 * kMillisecond);
    EXPECT_EQ(recorder.sessions, (std::vector{SessionId(1), SessionId(2)}));
    EXPECT_EQ(recorder.deadline_ns, start_ns + expected_ms * kMillisecond);
  }
  renewer.reset();
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
