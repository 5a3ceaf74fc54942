#include "frontend/zookeeper/session_renewer.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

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

}  // namespace
}  // namespace quorate::frontend::zookeeper
