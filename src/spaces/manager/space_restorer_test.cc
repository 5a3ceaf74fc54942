// Tests restoring a snapshot in place of an existing space, and the snapshots that are refused.
#include "spaces/manager/space_restorer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "coord/rows.h"
#include "coord/txn/messages.h"
#include "replica/snapshot_file.h"
#include "spaces/cluster_testing.h"
#include "store/record.h"
#include "store/state_hash.h"
#include "store/timeline.h"

namespace quorate::spaces {
namespace {

class SpaceRestorerTest : public ClusterTest {
 protected:
  // Downloads a snapshot of "a" through n4, and then overwrites the key.
  SpaceRestorerTest() {
    EXPECT_EQ(Put(4, a_, "k", "saved"), "ok");
    const std::unique_ptr<coord::SnapshotDownload> download =
        *backend(4, a_).OpenSnapshot(coord::SnapshotFormat::kOurs);
    for (coord::SnapshotDownload::Piece piece; !piece.last; snapshot_ += piece.bytes.view())
      piece = *Call<Result<coord::SnapshotDownload::Piece>>(*download, &coord::SnapshotDownload::Next);
    EXPECT_EQ(Put(4, a_, "k", "later"), "ok");
  }
  // Adds a row to the snapshot, and corrects its state hash and record count.
  void AddRow(store::Table table, const std::string& key, const std::string& value) {
    replica::SnapshotReader reader;
    ASSERT_TRUE(reader.Add(snapshot_).ok());
    replica::SnapshotHeader header = *reader.header();
    header.state_hash += store::RecordHash(table, key, value);
    std::vector<replica::SnapshotRow> rows = reader.TakeRows();
    store::LocalState local = *store::LocalState::Decode(rows.front().value.view());
    if (table == store::Table::kKv) ++local.records;
    rows.front().value = Bytes(local.Encode());
    rows.push_back({static_cast<std::uint8_t>(table), key, Bytes::Copy(value)});
    std::ranges::sort(rows, {}, [](const auto& entry) { return std::tie(entry.table, entry.key); });
    replica::SnapshotWriter writer;
    snapshot_ = writer.Header(header);
    snapshot_ += writer.Rows(rows);
    snapshot_ += writer.End();
  }
  Status RestoreOnNode5() {
    restored_ = *Call<Result<GroupId>>(*node(5).restorer, &SpaceRestorer::Begin, SpaceOn("a", {"n5"}), true);
    return Call(*node(5).restorer, &SpaceRestorer::AddChunk, restored_, snapshot_);
  }
  void ExpectOldSpaceEnters(coord::Space::Phase phase) {
    ASSERT_TRUE(RunUntil([this] { return row(a_)->name != "a"; }));
    EXPECT_EQ(row(a_)->name, ReplacedName("a", a_));
    EXPECT_EQ(row(a_)->phase, phase);
    EXPECT_EQ(Get(4, restored_, "k"), "saved");
    EXPECT_EQ(*Call<Result<GroupId>>(*node(4).backends, &SpaceBackends::Resolve, "a"), restored_);
  }

  std::string snapshot_;
  GroupId restored_;
};

TEST_F(SpaceRestorerTest, HealthySpaceIsReplacedGracefully) {
  ASSERT_EQ(TextOf(RestoreOnNode5()), "ok");
  ExpectOldSpaceEnters(coord::Space::Phase::kDeleting);
}

TEST_F(SpaceRestorerTest, SpaceWithAnUnreachableMajorityIsReplacedByForce) {
  Disconnect(5, {2, 3});
  ASSERT_EQ(TextOf(RestoreOnNode5()), "ok");
  ExpectOldSpaceEnters(coord::Space::Phase::kForceDeleting);
}

TEST_F(SpaceRestorerTest, DamagedSnapshotLeavesTheOldSpaceAndNoRow) {
  snapshot_.back() ^= 1;
  EXPECT_EQ(RestoreOnNode5().code(), StatusCode::kDataLoss);
  EXPECT_TRUE(RunUntil([this] { return row(restored_) == nullptr; }));
  EXPECT_EQ(Get(4, a_, "k"), "later");
}

TEST_F(SpaceRestorerTest, SnapshotNearTheLargestRevisionIsRefused) {
  AddRow(store::Table::kMeta, std::string(store::kCompactRevisionKey), coord::OrderedNumber(INT64_MAX - 1));
  EXPECT_EQ(TextOf(RestoreOnNode5()), "quorate: the snapshot's revision is too high");
}

TEST_F(SpaceRestorerTest, SnapshotWithAnIntentIsRefused) {
  coord::cross_space::Intent intent;
  intent.spec.mode = coord::cross_space::CommitMode::kClassic;
  intent.state.stage = coord::cross_space::Stage::kCommittedSuccess;
  AddRow(store::Table::kIntent, "i" + std::string(24, '\0'), coord::cross_space::Encode(intent));
  EXPECT_EQ(TextOf(RestoreOnNode5()), "quorate: the snapshot still has open transactions: use quorate space restore");
}

TEST_F(SpaceRestorerTest, SnapshotWithARecordAtRevisionZeroIsRefused) {
  AddRow(store::Table::kKv, std::string(16, '\0'), store::EncodePut("z", "", 0, 0, 1, 0).ToString());
  EXPECT_THAT(TextOf(RestoreOnNode5()), testing::HasSubstr("the record at revision 0.0 is damaged"));
}

}  // namespace
}  // namespace quorate::spaces
