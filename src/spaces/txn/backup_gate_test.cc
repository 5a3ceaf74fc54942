// Tests the order in which a backup polls spaces and sets their gates, and when it gives up.
#include "spaces/txn/backup_gate.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/txn/scripted_spaces_testing.h"

namespace quorate::spaces::cross_space {
namespace {

class BackupGateTest : public ScriptedSpacesTest {
 protected:
  // Returns a listing with one prepared part for each number. Their transactions span the groups 1 to 4.
  static std::string Parts(const std::vector<std::uint64_t>& numbers, CommitMode mode = CommitMode::kByVotes) {
    std::vector<PreparedPartInfo> parts;
    parts.reserve(numbers.size());
    for (const std::uint64_t number : numbers)
      parts.push_back(
          {{{.number = number}, mode, {GroupId(1), GroupId(2), GroupId(3), GroupId(4)}, std::to_string(number)}});
    return Encode(parts);
  }
  std::string Close(Script script, BackupGateLimits limits = {40, 60'000}) {
    script_ = std::move(script);
    commands_.clear();
    const Reply<Result<BackupGate>> reply;
    CloseGate(context_, groups_, limits, reply);
    gate_ = Await(reply);
    return Trace() + (gate_.ok() ? "" : " error");
  }
  coord::SetPrepareGate Command(int i) const { return std::get<coord::SetPrepareGate>(commands_.at(i).body); }

  std::vector<GroupId> groups_ = {GroupId(1), GroupId(2)};
  Result<BackupGate> gate_ = denied_;
};

TEST_F(BackupGateTest, WaitsForExistingPartsWithOpenGatesAndForLaterPartsWithClosedGates) {
  EXPECT_EQ(Close({{"list1", {Parts({1, 2}), Parts({2, 3}), Parts({3}), Parts({3}), down_, ok_}}}),
            "list1 list2 +20 list1 +20 list1 close1 close2 list1 list2 +20 list1 +20 list1");
  EXPECT_EQ(last_context_.deadline_ns, time_.now_ns + 2 * kSecond);
  EXPECT_EQ(Command(0).id, gate_->id);
  EXPECT_EQ(Command(0).closed_ms, 60'000U);
  script_ = {{"open1", {denied_}}};
  const Reply<Status> opened;
  OpenGate(context_, *gate_, opened);
  EXPECT_EQ(Await(opened).message(), "denied (space default)");
  EXPECT_EQ(Trace(), "open1 open2");
}

TEST_F(BackupGateTest, ClosesNoGateIfAPartOutlastsTheWaitOrASpaceCannotBeRead) {
  EXPECT_EQ(Close({{"list1", {Parts({7, 8})}}}), "list1 list2 +20 list1 +20 list1 error");
  EXPECT_TRUE(gate_.status().message().starts_with("quorate: the backup is blocked by transaction 7,"));
  EXPECT_EQ(last_context_.deadline_ns, 0U) << "the server's default";
  EXPECT_EQ(Close({{"list2", {down_}}}), "list1 list2 error");
  EXPECT_EQ(Close({{"barrier1", {down_}}}), "barrier1 error");
}

TEST_F(BackupGateTest, DeletedSpaceCountsAsDrained) {
  EXPECT_EQ(Close({{"list2", {deleted_}}, {"close2", {deleted_}}}, {}), "list1 list2 close1 close2 list1 list2");
  EXPECT_EQ(Command(0).closed_ms, 1U) << "zero would open the gate";
}

TEST_F(BackupGateTest, LaterSpacesOfALedgerTransactionStayOpenUntilItHasFinished) {
  groups_.emplace_back(3);
  const std::string part = Parts({1}, CommitMode::kByLedger);
  const std::string start = "list1 list2 list3 close1 close2 close3 list1 list2 list3 +20 open3 ";
  EXPECT_EQ(Close({{"list2", {ok_, part, part, ok_}}}, {0, 80}),
            start + "list2 list3 +20 list2 list3 +20 close3 list3");
  EXPECT_EQ(Close({{"list2", {ok_, part}}, {"open3", {denied_}}}), start + "open1 open2 open3 error");
}

TEST_F(BackupGateTest, GatesReopenIfSpacesDoNotDrainInASecondOrHalfOfTheClosedTime) {
  for (const auto& [closed_ms, drain_ms] : {std::pair(200U, 100), std::pair(60'000U, 1'120)}) {
    EXPECT_TRUE(Close({{"list2", {ok_, Parts({7, 8})}}}, {0, closed_ms}).ends_with("list2 open1 open2 error"));
    EXPECT_TRUE(gate_.status().message().starts_with("quorate: the backup is blocked by transaction 7,"));
    EXPECT_EQ(waited_ms_, drain_ms);
  }
}

TEST_F(BackupGateTest, FailedCloseStartsOverWithANewIdIfMoreThanTwoSecondsRemain) {
  const std::string start = "list1 list2 close1 close2 open1 open2 ";
  EXPECT_EQ(Close({{"close2", {down_, ok_}}}, {2'000, 100}), start + "error");
  EXPECT_EQ(Close({{"close2", {down_, ok_}}}, {2'001, 100}), start + "+1000 list1 list2 close1 close2 list1 list2");
  EXPECT_NE(Command(0).id, gate_->id);
}

TEST_F(BackupGateTest, FailureStopsFurtherClosesButNoOpens) {
  while (groups_.size() < 130) groups_.emplace_back(groups_.size() + 1);
  const std::string trace = Close({{"close1", {down_}}, {"open1", {down_}}});
  EXPECT_NE(trace.find("close128 open1 "), std::string::npos);
  EXPECT_TRUE(trace.ends_with("open130 error"));
}

}  // namespace
}  // namespace quorate::spaces::cross_space
