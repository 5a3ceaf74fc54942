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

#include "base/time_units.h"
#include "coord/rows.h"
#include "coord/space/rows.h"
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
  explicit SpaceRestorerTest(const TestNode::Configure& configure = nullptr) : ClusterTest(configure) {
    EXPECT_EQ(Put(4, a_, "k", "saved"), "ok");
    Download(4, a_);
    EXPECT_EQ(Put(4, a_, "k", "later"), "ok");
  }
  void Download(std::uint64_t n, GroupId group) {
    snapshot_.clear();
    const std::unique_ptr<coord::SnapshotDownload> download =
        *backend(n, group).OpenSnapshot(coord::SnapshotFormat::kOurs);
    for (coord::SnapshotDownload::Piece piece; !piece.last; snapshot_ += piece.bytes.view())
      piece = *Call<Result<coord::SnapshotDownload::Piece>>(*download, &coord::SnapshotDownload::Next);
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
  std::string WithPosition(std::uint64_t index, std::uint64_t ballot) {  // Returns only the header.
    replica::SnapshotReader reader;
    EXPECT_TRUE(reader.Add(snapshot_).ok());
    replica::SnapshotHeader header = *reader.header();
    header.meta.last = LogIndex(index);
    header.meta.ballot.number = ballot;
    return replica::EncodeSnapshotHeader(header);
  }
  std::string Begin(const coord::Space& space, bool replace = false) {
    const auto group = Call<Result<GroupId>>(*node(5).restorer, &SpaceRestorer::Begin, space, replace);
    if (group.ok()) restored_ = *group;
    return TextOf(group.status());
  }
  std::string Begin(const std::string& name) { return Begin(SpaceOn(name, {"n5"})); }
  std::string AddChunk(const std::string& bytes) {
    return TextOf(Call(*node(5).restorer, &SpaceRestorer::AddChunk, restored_, bytes));
  }
  bool Serves() {
    return RunUntil([this] { return row(restored_)->phase == coord::Space::Phase::kServing; }, 2 * kSecond);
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

  static constexpr char kNotWaiting[] = "quorate: this node does not wait for that snapshot: begin again";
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

TEST_F(SpaceRestorerTest, SnapshotAtTheHighestAllowedRevisionIsAccepted) {
  AddRow(store::Table::kMeta, std::string(store::kCompactRevisionKey),
         coord::OrderedNumber(replica::kRestoredRevisionMax));
  EXPECT_EQ(TextOf(RestoreOnNode5()), "ok");
}

TEST_F(SpaceRestorerTest, SnapshotWithADesiredConfigOrASpaceTableIsRefused) {
  const std::string original = snapshot_;
  const std::string refusal = "quorate: the snapshot still has its former members: use quorate space restore";
  AddRow(store::Table::kSpace, "c", coord::EncodeRow(coord::DesiredConfig{2, row(a_)->desired}));
  EXPECT_EQ(TextOf(RestoreOnNode5()), refusal);
  RunFor(200 * kMillisecond);
  EXPECT_FALSE(node(5).space_rows.contains(restored_));
  snapshot_ = original;
  AddRow(store::Table::kSpace, coord::SpaceRowKey(a_), coord::EncodeRow(*row(a_)));
  EXPECT_EQ(TextOf(RestoreOnNode5()), refusal);
}

TEST_F(SpaceRestorerTest, SnapshotWhoseIndexOrBallotCannotGrowIsRefused) {
  constexpr std::uint64_t kMax = std::uint64_t{1} << 62;
  std::string name = "b";
  for (const std::string& header : {WithPosition(0, 1), WithPosition(kMax + 1, 1), WithPosition(1, kMax + 1)}) {
    ASSERT_EQ(Begin(name += 'b'), "ok");
    EXPECT_EQ(AddChunk(header), "quorate: no log can go on from that snapshot");
    EXPECT_EQ(AddChunk(""), kNotWaiting);
  }
  ASSERT_EQ(Begin("c"), "ok");
  EXPECT_EQ(AddChunk(WithPosition(kMax, kMax)), "ok");
}

TEST_F(SpaceRestorerTest, SnapshotInSmallChunksServesOnlyWhenCompleteAndThenMovesToItsNodes) {
  ASSERT_EQ(Begin(SpaceOn("fresh", {"n4", "n5"}), true), "ok");
  RunFor(300 * kMillisecond);
  EXPECT_EQ(row(restored_)->name, "fresh");
  EXPECT_EQ(row(restored_)->phase, coord::Space::Phase::kRestoring);
  for (std::size_t at = 0; at < snapshot_.size(); at += 16) ASSERT_EQ(AddChunk(snapshot_.substr(at, 16)), "ok");
  EXPECT_EQ(AddChunk(""), kNotWaiting);
  ASSERT_TRUE(Serves());
  EXPECT_EQ(row(restored_)->name, "fresh");
  ASSERT_TRUE(RunUntil([this] { return row(restored_)->voters.size() == 2; }));
  EXPECT_EQ(Get(4, restored_, "k"), "saved");
}

TEST_F(SpaceRestorerTest, ChunkIsRefusedWhileAnotherIsInFlight) {
  ASSERT_EQ(Begin("b"), "ok");
  const Reply<Status> first;
  node(5).restorer->AddChunk(restored_, snapshot_, first);
  EXPECT_EQ(AddChunk(""), kNotWaiting);
  world_.now_ns += kMinute;
  node(5).restorer->Tick();
  EXPECT_EQ(TextOf(Wait(first)), "ok") << "a slow disk causes no timeout";
}

TEST_F(SpaceRestorerTest, BeginRefusesABadOrTakenNameAndANinthRestore) {
  EXPECT_EQ(Begin("default"), "quorate: space default exists already");
  EXPECT_EQ(Begin("a"), "quorate: space a exists already");
  for (std::size_t i = 1; i <= 8; ++i) ASSERT_EQ(Begin(std::string(i, 'b')), "ok");
  EXPECT_EQ(Begin("c"), "quorate: this node restores 8 spaces already");
  ASSERT_EQ(AddChunk(snapshot_), "ok");
  EXPECT_EQ(Begin("c"), "ok");
}

TEST_F(SpaceRestorerTest, RestoreIsAbortedAfterThirtySecondsWithoutAChunk) {
  ASSERT_EQ(Begin("b"), "ok");
  for (const std::uint64_t pause_ns : {30 * kSecond - 1, 30 * kSecond - 1, 30 * kSecond}) {
    world_.now_ns += pause_ns;
    node(5).restorer->Tick();
    EXPECT_EQ(AddChunk(""), pause_ns < 30 * kSecond ? "ok" : kNotWaiting);
  }
}

TEST_F(SpaceRestorerTest, RestoreIsAbortedIfItsSpaceIsDeleted) {
  ASSERT_EQ(Begin("b"), "ok");
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "b", false)), "ok");
  RunFor(200 * kMillisecond);
  EXPECT_EQ(AddChunk(snapshot_), kNotWaiting);
}

TEST_F(SpaceRestorerTest, ChunkIsRefusedIfTheDiskIsFull) {
  ASSERT_EQ(Begin("b"), "ok");
  node(5).disk.SetCapacity(node(5).disk.used());
  for (int i = 0; i < 4; ++i) ASSERT_EQ(Put(1, coord::kSystemGroup, "k", std::string(40'000, 'v')), "ok");
  EXPECT_EQ(AddChunk(snapshot_), "quorate: this node's disk is full");
}

TEST_F(SpaceRestorerTest, EachReplacementInheritsThePortsAndTheOldSpaceDisappears) {
  coord::Space space = SpaceOn("b", {"n5"});
  space.ports = {{coord::SpacePort::Wire::kEtcd, "", 3'000}};
  for (int i = 0; i < 2; ++i) {
    const GroupId old = restored_;
    ASSERT_EQ(Begin(space, true), "ok");
    ASSERT_EQ(AddChunk(snapshot_), "ok");
    ASSERT_TRUE(Serves());
    EXPECT_EQ(row(restored_)->ports, space.ports);
    RunFor(700 * kMillisecond);
    EXPECT_EQ(row(old), nullptr);
  }
}

TEST_F(SpaceRestorerTest, SpaceWithoutAReachableLeaderIsReplacedByForce) {
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, "a", "n2")), "ok");
  Disconnect(5, {2});
  ASSERT_EQ(TextOf(RestoreOnNode5()), "ok");
  ExpectOldSpaceEnters(coord::Space::Phase::kForceDeleting);
}

TEST_F(SpaceRestorerTest, OldSpaceIsUntouchedIfTheReplacementIsDeletedAtTheLastMoment) {
  world_.stalled = {{3, 5}};  // n5 waits a second for the status of the old space.
  ASSERT_EQ(TextOf(RestoreOnNode5()), "ok");
  const int frames = FramesSent(Channel::kStatus);
  RunFor(300 * kMillisecond);
  EXPECT_EQ(FramesSent(Channel::kStatus) - frames, 8) << "one request to each peer, and its response";
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "a.new", false)), "ok");
  RunFor(kSecond);
  EXPECT_EQ(row(a_)->version, 1u);
}

TEST_F(SpaceRestorerTest, ReplacementTakesTheNameEvenIfTheOldSpaceIsGoneByThen) {
  ASSERT_EQ(Begin(SpaceOn("a", {"n5"}), true), "ok");
  ASSERT_EQ(TextOf(Call(node(1).manager->context(), &SpaceContext::Erase, *row(a_))), "ok");
  ASSERT_EQ(AddChunk(snapshot_), "ok");
  ASSERT_TRUE(Serves());
  EXPECT_EQ(row(restored_)->name, "a");
}

class RestoreIntoOlderClusterTest : public SpaceRestorerTest {
 protected:
  RestoreIntoOlderClusterTest()
      : SpaceRestorerTest([](SpaceManagerOptions& options) { options.host.feature_level_max = 12; }) {}
};

TEST_F(RestoreIntoOlderClusterTest, SnapshotOfAHigherFeatureLevelIsRefused) {
  const Reply<Status> raised;
  ProposeAsServer(replica(1, a_)->host().backend(), coord::RaiseFeatureLevel{13, {}}, raised);
  ASSERT_EQ(TextOf(Wait(raised)), "ok");
  Download(1, a_);
  EXPECT_EQ(TextOf(RestoreOnNode5()),
            "quorate: the snapshot is of feature level 13, and this cluster of 12: upgrade it first");
}

}  // namespace
}  // namespace quorate::spaces
