// Tests that a large command has the same effect whether or not it is computed ahead, because members may differ in
// that.
#include "coord/consul/bulk_change.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "coord/consul/change_feed.h"
#include "coord/machine_test_util.h"

namespace quorate::coord::consul {
namespace {

Operations ImportsBelow(const std::string& prefix, std::uint64_t count) {
  Operations imports;
  for (std::uint64_t i = 0; i < count; ++i)
    imports.push_back(Op(Verb::kImport, Entry{prefix + std::to_string(i), "v"}));
  return imports;
}

// Two replicas of one log. Only the first computes a large command ahead.
class BulkChangeTest : public testing::Test {
 protected:
  BulkChangeTest() { ApplyToBoth(RaiseFeatureLevel{kFeatureLevelMax, {}}); }

  CommandOutcome ApplyToBoth(const CommandBody& body) {
    consensus::Entry entry;
    entry.index = plain->applied().Next();
    entry.kind = consensus::EntryKind::kCommand;
    entry.payload = Bytes(EncodeCommand({{}, body}));
    const std::unique_ptr<replica::Outcome> plain_outcome = plain->Apply(entry);
    plain.Settle();
    CommandOutcome outcome = ahead.ApplyEncoded(entry.payload);

    EXPECT_EQ(outcome.revision, static_cast<const CommandOutcome&>(*plain_outcome).revision);
    EXPECT_EQ(ahead->StateHash(), plain->StateHash());
    EXPECT_EQ(ahead->size_bytes(), plain->size_bytes());
    return outcome;
  }
  bool Succeeds(const Operations& operations) {
    const CommandOutcome outcome = ApplyToBoth(EncodeOperations(operations));
    return DecodeOutcome(std::get<ConsulChanged>(outcome.body)).failures.empty();
  }
  void Stage(const Operations& imports) {
    ASSERT_TRUE(Succeeds({Op(Verb::kStage, Note{"id", EncodeOperations(imports).operations})}));
  }
  const Store& store() { return ahead->consul().store(); }

  MachineHarness ahead, plain;
};

TEST_F(BulkChangeTest, RestoreAndDeletionOfATreeMatchTheOrdinaryResultAlsoAfterARestart) {
  ASSERT_TRUE(Succeeds(ImportsBelow("old/", 10)));
  Stage(ImportsBelow("tree/", kBulkRecords));
  ASSERT_TRUE(Succeeds({Op(Verb::kRestore, Note{"id", "", 1})}));
  EXPECT_EQ(store().count<Entry>(), kBulkRecords);

  // A failure after the deletion undoes it.
  EXPECT_FALSE(Succeeds({Op(Verb::kDeleteTree, Entry{"tree/"}), Op(Verb::kGet, Entry{"absent"})}));
  EXPECT_EQ(store().count<Entry>(), kBulkRecords);

  ASSERT_TRUE(Succeeds({Op(Verb::kDeleteTree, Entry{"tree/"}), Op(Verb::kSet, Entry{"tree/1", "new"})}));
  ASSERT_TRUE(Succeeds({Op(Verb::kSet, Entry{"tree/2", "later"})}));
  ahead.Reopen();
  EXPECT_EQ(ahead.WalkedHash(), plain->StateHash());
  EXPECT_EQ(store().count<Entry>(), 2U);
}

TEST_F(BulkChangeTest, SizeCountsWhatACommandTouchesBeyondItsOwnRecords) {
  ASSERT_TRUE(Succeeds(ImportsBelow("a/", 30)));
  ASSERT_TRUE(Succeeds(ImportsBelow("b/", 5)));
  Stage(ImportsBelow("c/", 7));
  const auto measure = [this](const Operation& operation, std::uint64_t removed_max = UINT64_MAX) {
    return MeasureBulk(store(), EncodeOperations({operation}), removed_max);
  };

  EXPECT_EQ(measure(Op(Verb::kSet, Entry{"a/"})).removed_records, 0U);
  EXPECT_EQ(measure(Op(Verb::kDeleteTree, Entry{"a/"})).removed_records, 30U);
  EXPECT_EQ(measure(Op(Verb::kDeleteTree, Entry{"a/"}), 10).removed_records, 10U);
  EXPECT_EQ(measure(Op(Verb::kRestore, Note{"id", "", 1})).removed_records, store().record_count());
  EXPECT_EQ(measure(Op(Verb::kRestore, Note{"id", "", 1})).added_records, 7U);
  EXPECT_EQ(MeasureBulk(store(), {"\x01\xff\xff\xff\xff\x0f"}, UINT64_MAX).removed_records, 0U) << "it is cut off";
}

}  // namespace
}  // namespace quorate::coord::consul
