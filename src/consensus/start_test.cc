// Tests, for every protocol, that MakeCore rejects out-of-range options and inconsistent recovered state.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "consensus/core.h"
#include "consensus/paxos/messages.h"
#include "consensus/raft/messages.h"
#include "consensus/zab/messages.h"

namespace quorate::consensus {
namespace {

constexpr ReplicaId kSoleVoter(7);

class StartTest : public testing::TestWithParam<Protocol> {
 protected:
  StartTest() {
    options_.self = kSoleVoter;
    options_.initial.voters = {kSoleVoter};
  }
  Status Start(Recovered recovered = {}) const { return MakeCore(GetParam(), options_, std::move(recovered)).status(); }
  // Runs a sole voter through a few proposals, and returns the state that it has persisted.
  Recovered RunAndRecover() {
    Recovered recovered;
    const std::unique_ptr<Core> core = MakeCore(GetParam(), options_, {}).value();
    for (int ticks = 0; ticks < 200; ++ticks) {
      core->Step(Tick{});
      if (ticks > 100 && ticks % 20 == 0) core->Step(Propose{{}, Bytes(std::to_string(ticks))});
      while (core->HasReady()) {
        Ready ready = core->TakeReady();
        if (ready.write) {
          if (ready.write->hard_state) recovered.hard_state = std::move(ready.write->hard_state);
          for (LogOp& op : ready.write->ops) recovered.log.push_back(std::get<PutEntry>(op).entry);
          core->Step(Persisted{ready.write->seq});
        }
        if (!ready.decided.empty()) core->Step(Applied{recovered.applied = ready.decided.back().index});
      }
    }
    return recovered;
  }
  Options options_;
};

TEST_P(StartTest, OutOfRangeOptionIsRejectedByName) {
  constexpr std::uint64_t kOutOfRange = std::uint64_t{1} << 40;
  const std::vector<std::pair<std::string, std::uint64_t Options::*>> fields{
      {"heartbeat_ticks", &Options::heartbeat_ticks},       {"election_ticks", &Options::election_ticks},
      {"inflight_bytes_max", &Options::inflight_bytes_max}, {"inflight_messages_max", &Options::inflight_messages_max},
      {"message_bytes_max", &Options::message_bytes_max},   {"uncommitted_bytes_max", &Options::uncommitted_bytes_max},
      {"log_cache_bytes", &Options::log_cache_bytes},       {"alpha", &Options::alpha},
      {"phase1_quorum", &Options::phase1_quorum},           {"phase2_quorum", &Options::phase2_quorum}};
  for (const auto& [name, field] : fields) {
    const std::uint64_t good = std::exchange(options_.*field, kOutOfRange);
    EXPECT_THAT(Start().message(), testing::StartsWith(name + " = "));
    options_.*field = good;
  }
  EXPECT_TRUE(Start().ok());
}

TEST_P(StartTest, LogWithGapDuplicateOrWrongOrderIsRejected) {
  const Recovered good = RunAndRecover();
  ASSERT_GE(good.log.size(), 4u);
  EXPECT_TRUE(Start(good).ok()) << Start(good).message();
  Recovered gap = good, duplicated = good, reordered = good;
  gap.log.erase(gap.log.begin() + 1);
  duplicated.log.insert(duplicated.log.begin() + 1, duplicated.log[1]);
  std::swap(reordered.log[1], reordered.log[2]);
  for (const Recovered& bad : {gap, duplicated, reordered}) EXPECT_EQ(Start(bad).code(), StatusCode::kDataLoss);
}

TEST_P(StartTest, MembershipWithoutVotersIsRejectedInHardStateAndOptions) {
  const Membership no_voters{{}, {}, {kSoleVoter}};
  const auto encoded = [&no_voters](auto hard_state) {
    hard_state.bootstrap = no_voters;
    return EncodeHardState(hard_state);
  };
  Recovered recovered;
  if (GetParam() == Protocol::kRaft) recovered.hard_state = encoded(raft::HardState());
  if (GetParam() == Protocol::kPaxos) recovered.hard_state = encoded(paxos::HardState());
  if (GetParam() == Protocol::kZab) recovered.hard_state = encoded(zab::HardState());
  EXPECT_THAT(Start(recovered).message(), testing::EndsWith("hard state has no members"));
  options_.initial = no_voters;
  EXPECT_EQ(Start().message(), "initial has no voters");
}

TEST_P(StartTest, AppliedStateWithoutLogIsRejected) {
  Recovered lost;
  lost.applied = LogIndex(5);
  EXPECT_EQ(Start(lost).code(), StatusCode::kDataLoss);
}

INSTANTIATE_TEST_SUITE_P(Protocols, StartTest, testing::ValuesIn(kProtocols),
                         [](const auto& protocol) { return std::string(ProtocolName(protocol.param)); });

}  // namespace
}  // namespace quorate::consensus
