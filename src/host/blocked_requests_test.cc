#include "host/blocked_requests.h"

#include <gmock/gmock.h>

#include "base/time_units.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

class BlockedRequestsTest : public ::testing::Test, protected TestMember {
 protected:
  static constexpr coord::cross_space::AttemptId kAttempt{NodeIdOf(kSelf), Incarnation(1), 1};

  BlockedRequestsTest() {
    const coord::cross_space::AttemptSpec terms{.attempt = kAttempt, .groups = {GroupId(1), GroupId(2)}, .id = "1-abc"};
    EXPECT_EQ(ProposeAndWait(coord::PreparePart{
                  Encode(terms), std::make_shared<coord::TxnRequest>(coord::TxnRequest{{}, {Put("k", 3)}, {}})}),
              "ok");
  }
  void Commit() {
    const std::vector<coord::cross_space::PartAction> steps{
        {kAttempt, {coord::cross_space::Action::Type::kFinish, coord::cross_space::Stage::kCommittedSuccess}}};
    ProposeAsync(coord::ApplyPartActions{Encode(steps)});
    AdvanceTime(kSecond);
  }
  std::shared_ptr<std::string> Get(std::uint64_t deadline_ns = 0) {
    auto result = std::make_shared<std::string>("not answered");
    backend.Read({deadline_ns, {}}, coord::RangeQuery{{"k", ""}, {}}, [result](const Result<coord::Answer>& read) {
      *result = read.ok() ? std::get<coord::RangeAnswer>(read->body).range.kvs.at(0).value.ToString()
                          : read.status().message();
    });
    return result;
  }
};

TEST_F(BlockedRequestsTest, RequestsResumeInOrderWhenTheTransactionEnds) {
  const auto read = Get();
  const auto first = ProposeAsync(Put("k", 1));
  const auto second = ProposeAsync(Put("k", 2));
  AdvanceTime(2 * kSecond);
  for (const auto& result : {read, first, second}) EXPECT_EQ(*result, "not answered");
  EXPECT_EQ(group.proposals, 3) << "nobody polls";
  Commit();
  EXPECT_EQ(*read + *first + *second + *Get(), "vvvokokvv");
}

TEST_F(BlockedRequestsTest, TimedOutRequestNamesTheTransactionAndHasNoEffect) {
  const auto short_deadline_read = Get(clock.now_ns + kSecond);
  const auto put = ProposeAsync(Put("k", 1));
  AdvanceTime(kSecond / 10 * 9);
  EXPECT_THAT(*short_deadline_read, ::testing::HasSubstr("transaction 1-abc"));
  AdvanceTime(BlockedRequests::kTimeoutNs);
  EXPECT_EQ(*put, *short_deadline_read);
  Commit();
  EXPECT_EQ(*Get(), "vvv");
}

TEST_F(BlockedRequestsTest, RequestOverTheLimitFailsImmediately) {
  for (std::size_t i = 0; i < BlockedRequests::kRequestsMax; ++i) ASSERT_EQ(*Get(), "not answered");
  EXPECT_THAT(*Get(), ::testing::HasSubstr("transaction 1-abc"));
}

}  // namespace
}  // namespace quorate::host
