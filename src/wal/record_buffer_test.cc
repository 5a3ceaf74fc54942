// Tests that records which are finished later have the same bytes as those that are encoded at once.
#include "wal/record_buffer.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>

namespace quorate::wal {
namespace {

TEST(RecordBufferTest, SharedPayloadsAndLateChecksumsGiveTheSameRecords) {
  consensus::WriteBatch batch;
  for (const std::size_t size : {5'000, 0, 10, 1'024, 70'000}) {
    consensus::Entry entry;
    entry.index = LogIndex(batch.ops.size() + 1);
    entry.payload = Bytes(std::string(size, static_cast<char>('a' + batch.ops.size())));
    batch.ops.emplace_back(consensus::PutEntry{entry});
  }

  RecordBuffer buffer;
  Writer expected;
  expected.PutRaw("front");
  for (const GroupId group : {GroupId(1), GroupId(2)}) {
    buffer.AddBatch(group, Incarnation(3), batch);
    AppendBatch(group, Incarnation(3), batch, &expected);
    AppendGone(group, buffer.writer());
    AppendGone(group, &expected);
  }

  std::string joined = "front";
  buffer.AppendTo(&joined);
  EXPECT_EQ(joined, expected.view());
  EXPECT_EQ(buffer.size() + 5, expected.size());
  EXPECT_LT(buffer.copied_bytes(), 1'000U);
}

}  // namespace
}  // namespace quorate::wal
