#include "frontend/consul/renewal_batcher.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "coord/errors.h"
#include "frontend/consul/group_client_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulRenewalBatcherTest : public testing::Test {
 protected:
  Check StoreCheck(std::uint64_t ttl_ns, const std::string& id = "c") {
    Check check{.node = "n1", .id = id, .status = kPassing, .definition = {.ttl_ns = ttl_ns}};
    server.Apply({Op(Verb::kSet, check)});
    return check;
  }
  bool Renew(const Check& check) {
    return batcher.Add(check, [this](const Status& status) { results.push_back(status.message()); });
  }
  void ExpectProposalAfter(std::uint64_t delay_ns, Verb verb, std::size_t operations) {
    server.member.executor.RunFor(delay_ns - 1);
    EXPECT_TRUE(backend.proposals.empty());
    server.member.executor.RunFor(1);
    EXPECT_EQ(backend.ProposedOperations().size(), operations);
    EXPECT_EQ(backend.ProposedOperations().at(0).verb, verb);
  }

  TestApi server;
  ScriptedBackend backend;
  GroupClient group{backend.ContextOver(server)};
  RenewalBatcher batcher{group};
  Strings results;
};

TEST_F(ConsulRenewalBatcherTest, SingleClientNeverWaitsAndLearnsEachResult) {
  const Check check = StoreCheck(kMinute);
  EXPECT_TRUE(Renew(check));
  EXPECT_EQ(KeyOf(Unpack<Check>(backend.ProposedOperations().at(0).record).value()), KeyOf(check));
  backend.CompleteProposal();
  server.RunUntilIdle();
  EXPECT_TRUE(Renew(check));
  backend.FailProposal(coord::errors::LeaderLost());
  EXPECT_EQ(results, (Strings{"", "leadership lost while committing log"}));
}

TEST_F(ConsulRenewalBatcherTest, DelayOfABatchGrowsWithConcurrencyUpToSixteenMilliseconds) {
  const Check check = StoreCheck(kMinute);
  Renew(check);
  for (const auto& [renewals, delay_ms] : {std::pair(3, 6), {2, 8}, {20, 16}}) {
    for (int renewal = 0; renewal < renewals; ++renewal) Renew(check);
    backend.CompleteProposal();
    ExpectProposalAfter(delay_ms * kMillisecond, Verb::kRenew, renewals);
  }
  EXPECT_EQ(results.size(), 6U);
}

TEST_F(ConsulRenewalBatcherTest, CheckNeedsTwoSecondsAndAnEighthOfItsTtlLeft) {
  EXPECT_FALSE(Renew(StoreCheck(0)));
  server.member.clock.now_ns += kMinute;
  Check check = StoreCheck(3 * kSecond);
  check.definition.ttl_ns = 8 * kSecond;
  EXPECT_TRUE(Renew(check));
  check.definition.ttl_ns += 8;
  EXPECT_FALSE(Renew(check));
}

TEST_F(ConsulRenewalBatcherTest, BatchOfHalfAMebibyteAcceptsNoMoreUntilItIsSent) {
  const std::size_t overhead = Pack(Check{"n1", std::string(1'000, 'c')}).bytes.size() - 1'000;
  const Check check = StoreCheck(kMinute, std::string(1'024 - overhead, 'c'));
  for (int renewal = 0; renewal < 1 + 512; ++renewal) ASSERT_TRUE(Renew(check));
  EXPECT_FALSE(Renew(check));
  backend.CompleteProposal();
  ExpectProposalAfter(16 * kMillisecond, Verb::kRenew, 512);
  EXPECT_TRUE(Renew(check));
}

TEST_F(ConsulRenewalBatcherTest, ExpiryIsProposedOnlyForAShortTtlWhoseTimerIsUnchanged) {
  for (const char* id : {"due", "renewed", "deleted"}) batcher.ScheduleExpiry(StoreCheck(kSecond, id));
  batcher.ScheduleExpiry(StoreCheck(kSecond + 1, "long"));
  batcher.ScheduleExpiry(StoreCheck(0, "no timer"));
  server.member.clock.now_ns += 100 * kMillisecond;
  server.Apply({Op(Verb::kRenew, Check{"n1", "renewed"}), Op(Verb::kDelete, Check{"n1", "deleted"})});
  ExpectProposalAfter(kSecond, Verb::kExpire, 1);
  EXPECT_TRUE(Unpack<Timer>(backend.ProposedOperations().at(0).record).value().name.ends_with("due"));
  backend.FailProposal(coord::errors::LeaderLost());
  server.member.executor.RunFor(kSecond);
  EXPECT_TRUE(backend.proposals.empty());
}

}  // namespace
}  // namespace quorate::frontend::consul
