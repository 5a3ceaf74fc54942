#include "consensus/write_queue.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace quorate::consensus {
namespace {

class ConsensusWriteQueueTest : public testing::Test {
 protected:
  WriteBatch Take(std::uint64_t commit = 0) { return queue_.TakeBatch(Bytes("state"), LogIndex(commit)); }
  WriteBatch Write(std::uint64_t index) {
    queue_.Put({LogIndex(index), {}, EntryKind::kNoop, {}, {}});
    return Take();
  }
  std::uint64_t DurableAfter(std::uint64_t batch) {
    queue_.OnPersisted(PersistSeq(batch));
    return queue_.durable().value;
  }
  WriteQueue queue_{LogIndex()};
};

TEST_F(ConsensusWriteQueueTest, EntryTruncatedInFlightNeverCountsAsDurable) {
  for (const std::uint64_t index : {1, 2, 3}) Write(index);
  queue_.TruncateAfter(LogIndex(2));
  Take();
  EXPECT_EQ(DurableAfter(1), 1u);
  EXPECT_EQ(DurableAfter(4), 2u);
  queue_.TruncateAfter(LogIndex(1));
  EXPECT_EQ(queue_.durable(), LogIndex(1));
}

TEST_F(ConsensusWriteQueueTest, InstallOverridesBatchesInFlightAndRewritesTheHardState) {
  for (const std::uint64_t index : {1, 2, 3}) EXPECT_EQ(Write(index).hard_state.has_value(), index == 1);
  queue_.Install({0, LogIndex(2), {}, {}});
  EXPECT_TRUE(Take().hard_state);
  EXPECT_EQ(DurableAfter(1), 2u);
  EXPECT_EQ(DurableAfter(4), 2u);
  EXPECT_FALSE(Write(3).hard_state);
}

TEST_F(ConsensusWriteQueueTest, BarrierIsTheLastUnconfirmedBatchThatSyncs) {
  Write(1);
  Write(2);
  queue_.OfferCommit(LogIndex(1));
  EXPECT_FALSE(Take(1).sync);
  EXPECT_EQ(queue_.Barrier(), PersistSeq(2));
  queue_.OnPersisted(PersistSeq(2));
  queue_.OnPersisted(PersistSeq(1));
  EXPECT_EQ(queue_.Barrier(), PersistSeq());
}

TEST_F(ConsensusWriteQueueTest, WrittenCommitIndexIsNotWrittenAgain) {
  queue_.HardStateChanged();
  Take(1);
  queue_.OfferCommit(LogIndex(1));
  EXPECT_TRUE(queue_.empty());
}

}  // namespace
}  // namespace quorate::consensus
