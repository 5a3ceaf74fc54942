#include "host/snapshot_check.h"

#include <gtest/gtest.h>

#include "store/state_hash.h"
#include "store/write_buffer.h"

namespace quorate::host {
namespace {

// Reads a well-formed file whose header has the hash of two rows, and which contains the first `rows` of them.
Status ReadFileWithRows(std::size_t rows) {
  const auto znodes = static_cast<std::uint8_t>(store::Table::kZnode);
  std::vector<replica::SnapshotRow> all{{0, std::string(store::LocalState::kKey), Bytes(store::LocalState().Encode())},
                                        {znodes, "a", Bytes(std::string("1"))},
                                        {znodes, "b", Bytes(std::string("2"))}};
  replica::SnapshotHeader header;
  header.state_hash = RecordHash(store::Table::kZnode, "a", "1") + RecordHash(store::Table::kZnode, "b", "2");
  all.resize(1 + rows);
  replica::SnapshotWriter writer;
  std::string file = writer.Header(header);
  file += writer.Rows(all);
  file += writer.End();
  replica::SnapshotReader reader({.content = MakeStateHashCheck}, false);
  Status added = reader.Add(file);
  EXPECT_EQ(reader.complete(), added.ok()) << "the receiver acknowledges a snapshot that is complete";
  return added;
}

TEST(SnapshotCheckTest, FileWithValidChecksumsIsRefusedIfARowIsMissing) {
  EXPECT_TRUE(ReadFileWithRows(2).ok());
  EXPECT_EQ(ReadFileWithRows(1).code(), StatusCode::kDataLoss);
}

}  // namespace
}  // namespace quorate::host
