// Tests restoring a snapshot in place of an existing space.
#include "spaces/manager/space_restorer.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "spaces/cluster_testing.h"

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

}  // namespace
}  // namespace quorate::spaces
