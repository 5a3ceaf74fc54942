#include "host/waiting.h"

#include <gmock/gmock.h>

#include "host/member_testing.h"

namespace quorate::host {
namespace {

class WaitingTest : public ::testing::Test, protected TestMember {
 protected:
  static constexpr coord::across::AttemptId kAttempt{kSelf, Incarnation(1), 1};

  WaitingTest() {
    const coord::across::AttemptSpec terms{.attempt = kAttempt, .groups = {GroupId(1), GroupId(2)}, .id = "1-abc"};
    EXPECT_EQ(ProposeAndWait(coord::PreparePart{Encode(terms),
                                     std::make_shared<coord::TxnRequest>(coord::TxnRequest{{}, {Put("k", 3)}, {}})}),
              "ok");
  }
  void Commit() {
    const std::vector<coord::across::Step> steps{
        {kAttempt, {coord::across::Move::Verb::kFinish, coord::across::Stage::kFirst}}};
    Begin(coord::ApplyPartActions{Encode(steps)});
    Pass(kSecond);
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

TEST_F(WaitingTest, ReadsAndWritesGoOnInTheirOrderWhenTheTransactionHasEnded) {
  const auto read = Get();
  const auto first = Begin(Put("k", 1));
  const auto second = Begin(Put("k", 2));
  Pass(2 * kSecond);
  for (const auto& result : {read, first, second}) EXPECT_EQ(*result, "not answered");
  EXPECT_EQ(group.proposals, 3) << "nobody polls";
  Commit();
  EXPECT_EQ(*read + *first + *second + *Get(), "vvvokokvv");
}

TEST_F(WaitingTest, TheyAreToldWhichTransactionBeforeTheirDeadlineAndHappenNoMore) {
  const auto hurried = Get(clock.now_ns + kSecond);
  const auto put = Begin(Put("k", 1));
  Pass(kSecond / 10 * 9);
  EXPECT_THAT(*hurried, ::testing::HasSubstr("transaction 1-abc"));
  Pass(Waiting::kTimeoutNs);
  EXPECT_EQ(*put, *hurried);
  Commit();
  EXPECT_EQ(*Get(), "vvv");
}

TEST_F(WaitingTest, OneTooManyIsToldAtOnce) {
  for (std::size_t i = 0; i < Waiting::kMost; ++i) ASSERT_EQ(*Get(), "not answered");
  EXPECT_THAT(*Get(), ::testing::HasSubstr("transaction 1-abc"));
}

}  // namespace
}  // namespace quorate::host
