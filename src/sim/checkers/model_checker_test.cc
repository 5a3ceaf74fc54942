#include "sim/checkers/model_checker.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace quorate::sim {
namespace {

constexpr ReplicaId kMember{1};

class ModelCheckerTest : public testing::Test {
 protected:
  ModelCheckerTest() {
    Execute(coord::LeaseGrantRequest{7, 10});
    Put("a", "1", 7);  // revision 2
    Put("b", "2", 0);
    Execute(coord::DeleteRangeRequest{"b", "", false});
  }

  void Execute(coord::CommandBody body) {
    coord::Command command;
    command.body = std::move(body);
    consensus::Entry entry;
    entry.index = LogIndex(++entries_);
    entry.kind = consensus::EntryKind::kCommand;
    entry.payload = Bytes(coord::EncodeCommand(command));
    checker_.OnExecuted(kMember, entry, {}, 0);  // the outcome is another test's
  }
  void Put(const std::string& key, const std::string& value, std::int64_t lease) {
    coord::PutRequest put;
    put.key = key;
    put.value = Bytes::Copy(value);
    put.lease = lease;
    Execute(std::move(put));
  }

  coord::WatchEvent EventAt(Revision revision) const {
    return {checker_.model().EventsOf(revision).front(), std::nullopt};
  }
  static coord::WatchRequest Watch(const std::string& key, const std::string& end) {
    coord::WatchRequest watch;
    watch.key = key;
    watch.end = end;
    return watch;
  }

  std::uint64_t entries_ = 0;
  ModelChecker checker_;
};

TEST_F(ModelCheckerTest, AWatchIsGivenWhatItAskedForAndNothingElse) {
  EXPECT_FALSE(checker_.OnEvents(kMember, Watch("a", ""), 2, 4, {EventAt(2)}));
  EXPECT_TRUE(checker_.OnEvents(kMember, Watch("a", ""), 2, 4, {}));
  EXPECT_TRUE(checker_.OnEvents(kMember, Watch("a", ""), 2, 4, {EventAt(2), EventAt(3)}));
  EXPECT_FALSE(checker_.OnEvents(kMember, Watch("b", "c"), 2, 4, {EventAt(3), EventAt(4)}));
  EXPECT_TRUE(checker_.OnEvents(kMember, Watch("b", "c"), 2, 4, {EventAt(4), EventAt(3)}));
  EXPECT_FALSE(checker_.OnEvents(kMember, Watch("a", "b"), 3, 4, {}));
}

TEST_F(ModelCheckerTest, AFilteredWatchIsSparedWhatItDoesNotWant) {
  coord::WatchRequest watch = Watch("a", std::string(1, '\0'));
  watch.no_put = true;
  EXPECT_FALSE(checker_.OnEvents(kMember, watch, 2, 4, {EventAt(4)}));
  watch.no_delete = true;
  EXPECT_FALSE(checker_.OnEvents(kMember, watch, 2, 4, {}));
  EXPECT_TRUE(checker_.OnEvents(kMember, watch, 2, 4, {EventAt(4)}));
}

TEST_F(ModelCheckerTest, ALeaseHasItsKeysAndNoMoreTimeThanWasGranted) {
  EXPECT_FALSE(checker_.OnLeaseInfo(kMember, {7, 10, 10, {"a"}}, 4));
  EXPECT_FALSE(checker_.OnLeaseInfo(kMember, {7, 10, 10, {}}, 1));
  EXPECT_TRUE(checker_.OnLeaseInfo(kMember, {7, 10, 10, {}}, 4));
  EXPECT_TRUE(checker_.OnLeaseInfo(kMember, {7, 10, 11, {"a"}}, 4));
}

TEST_F(ModelCheckerTest, ATransactionOfReadsTakesTheBranchOfItsCompares) {
  coord::TxnRequest txn;
  coord::Compare exists;
  exists.key = "b";
  exists.result = coord::Compare::Result::kGreater;
  txn.compares = {exists};
  coord::RangeRequest read;
  read.key = "a";
  txn.failure = {read};
  coord::TxnResponse response;
  response.responses = {coord::RangeResponse{{*checker_.model().At("a", 4)}, false, 1}};
  EXPECT_FALSE(checker_.OnReadTxn(kMember, txn, response, 4));
  EXPECT_TRUE(checker_.OnReadTxn(kMember, txn, response, 3));  // b was there
  response.succeeded = true;
  EXPECT_TRUE(checker_.OnReadTxn(kMember, txn, response, 4));
}

TEST_F(ModelCheckerTest, ARangeIsOrderedAndBoundedBeforeItIsCut) {
  Put("c", "0", 0);  // revision 5
  coord::RangeRequest range;
  range.key = "a";
  range.end = "z";
  range.limit = 1;
  range.order = coord::RangeRequest::SortOrder::kDescend;
  range.target = coord::RangeRequest::SortTarget::kMod;
  EXPECT_EQ(checker_.model().Range(range).kvs.front().key.view(), "c");
  range.max_mod = 4;
  const coord::RangeResponse bounded = checker_.model().Range(range);
  EXPECT_EQ(bounded.kvs.front().key.view(), "a");
  EXPECT_EQ(bounded.count, 2);
  EXPECT_FALSE(bounded.more);
}

}  // namespace
}  // namespace quorate::sim
