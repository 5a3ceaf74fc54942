// Tests a group in which one member is behind the others, or ahead of them, under each protocol.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/time_units.h"
#include "replica/group_cluster_testing.h"

namespace quorate::replica {
namespace {

// Returns the bytes of entries that the member's core keeps in memory. The apply queue shares these payloads.
std::uint64_t CachedLogBytes(Member& member) {
  struct Reader final : consensus::Inspector {
    void Number(std::string_view name, std::uint64_t value) override {
      if (name == "cached_bytes") bytes = value;
    }
    void Text(std::string_view, std::string_view) override {}
    std::optional<std::uint64_t> bytes;
  } reader;
  member.group().core().Inspect(reader);
  return reader.bytes.value();
}

class LaggingMemberTest : public GroupTest, public testing::WithParamInterface<consensus::Protocol> {
 protected:
  LaggingMemberTest() { network_.protocol = GetParam(); }

  // The follower's link stays up, but it hears nothing from the leader.
  void Deafen(const Member& follower) { network_.deaf = {Leader()->id(), follower.id()}; }

  // The follower has released the start of its log by then, so only a snapshot can restore its keyspace.
  Member& RestartFollowerWithoutItsKeyspace() {
    Fill(60);
    Flush();
    Member& follower = Follower();
    RunUntil([&follower] { return follower.group().status().log_first > LogIndex(40); });

    follower.Crash();
    follower.machine.Lose();
    EXPECT_TRUE(follower.Start().ok());
    return follower;
  }

  int SnapshotsSent() {
    int sent = 0;
    for (const auto& member : members_) sent += member->running() ? member->snapshots().sends : 0;
    return sent;
  }
};

INSTANTIATE_TEST_SUITE_P(Protocols, LaggingMemberTest, testing::ValuesIn(consensus::kProtocols),
                         [](const auto& protocol) { return std::string(consensus::ProtocolName(protocol.param)); });

TEST_P(LaggingMemberTest, NextLeaderHasTheEntriesThatALaggingVoterNeeds) {
  Begin(3);
  Fill(10);
  Flush();
  Member& laggard = Follower();
  Deafen(laggard);
  Fill(10);  // This is more than is always kept, and less than the limit.
  RunFor(kSecond / 2);
  Flush();
  EXPECT_FALSE(laggard.group().stepped_aside());

  Leader()->Crash();
  RunUntil([this] { return Leader() != nullptr; });
  Fill(1);

  EXPECT_EQ(SnapshotsSent(), 0);
}

TEST_P(LaggingMemberTest, PausedLeaderHandsOverAndServesAgainOnlyWhenItHasCaughtUp) {
  Begin(3);
  Member& small = *Leader();
  Fill(3);
  const LogIndex applied = small.machine.applied();

  small.group().PauseApplying(true);
  RunUntil([&] { return Leader() != nullptr && Leader() != &small; });
  Fill(10);
  EXPECT_EQ(small.machine.applied(), applied);
  EXPECT_EQ(Put(small, "refused"), Fate::kSteppedAside);

  small.group().PauseApplying(false);
  EXPECT_EQ(small.group().aside_reason(), AsideReason::kCatchingUp);
  RunUntil([&] { return !small.group().stepped_aside(); });
  ExpectAllEqual();
}

TEST_P(LaggingMemberTest, PausedFollowerSkipsItsBacklogWithASnapshot) {
  Begin(3);
  Fill(3);
  RunFor(kSecond / 2);
  Member& small = Follower();
  small.group().PauseApplying(true);
  Fill(10);
  RunFor(kSecond / 2);

  small.group().SkipBacklog();
  ExpectAllEqual();
  EXPECT_EQ(small.group().status().snapshots_installed, 1U);

  small.group().PauseApplying(false);
  RunUntil([&] { return !small.group().stepped_aside(); });
  EXPECT_EQ(Put(small, "back"), Fate::kApplied);
}

TEST_P(LaggingMemberTest, VotersReleaseTheLogOnceTheLaggingVoterHasCaughtUp) {
  Begin(3);
  Deafen(Follower());
  Fill(10);
  RunFor(kSecond / 2);
  Flush();

  network_.deaf = {};
  Fill(1);
  ExpectAllEqual();
  Flush();
  RunFor(kSecond);

  for (const auto& member : members_) EXPECT_GT(member->group().status().log_first, LogIndex(5));
}

TEST_P(LaggingMemberTest, LeaderThatStepsDownChoosesTheMostAdvancedVoter) {
  Begin(3);
  for (std::uint64_t offset = 1; offset <= 2; ++offset) {
    Member& leader = *Leader();
    const Member& laggard = Of((leader.id().value + offset - 1) % 3 + 1);
    Member& advanced = Of(6 - leader.id().value - laggard.id().value);
    Deafen(laggard);
    Fill(3);

    leader.group().SetDiskHealth({DiskStage::kFaulty, false, [](ReplicaId) { return PeerDisk{false, true, true}; }});
    RunFor(100 * kMillisecond);
    network_.deaf = {};

    ASSERT_EQ(Leader(), &advanced) << offset;
    leader.group().SetDiskHealth({DiskStage::kHealthy, false, [](ReplicaId) { return PeerDisk{false, true, true}; }});
    RunFor(2 * kSecond);
  }
}

TEST_P(LaggingMemberTest, FollowerThatCannotApplyStopsTakingEntries) {
  Begin(3);
  Fill(1);
  Member& stuck = Follower();
  stuck.machine.cold.insert(Leader()->machine.applied().value + 1);

  Fill(200, 32 << 10);  // This is more than the apply queue and the leader's window hold together.
  RunFor(kSecond);
  EXPECT_LT(stuck.group().status().last_index, Leader()->group().status().last_index);

  stuck.machine.Warm();
  ExpectAllEqual();
}

TEST_P(LaggingMemberTest, LeaderStaysAndServesReadsWhileItsOnlyFollowerCannotApply) {
  Begin(3);
  Fill(1);
  Follower().Crash();
  Member& leader = *Leader();
  Member& stuck = Follower();
  const auto term = leader.group().status().leadership.ballot;
  stuck.machine.cold.insert(leader.machine.applied().value + 1);

  std::size_t answered = 0;
  for (int i = 0; i < 20; ++i) {
    leader.group().Propose(std::string(32 << 10, 'x'), UINT64_MAX, [&answered](const ProposeResult&) { ++answered; });
    RunFor(kSecond / 2);
  }
  EXPECT_LT(answered, 20u);
  EXPECT_TRUE(leader.leads());
  EXPECT_EQ(leader.group().status().leadership.ballot, term);

  std::optional<Fate> read;
  leader.group().ReadBarrier(0, [&read](Fate fate) { read = fate; });
  RunUntil([&read] { return read.has_value(); });
  EXPECT_EQ(read, Fate::kApplied);

  stuck.machine.Warm();
  RunUntil([&answered] { return answered == 20; });
}

TEST_P(LaggingMemberTest, FollowerThatReplacesALostKeyspaceStopsTakingEntries) {
  Begin(3);
  Member& stuck = RestartFollowerWithoutItsKeyspace();
  stuck.snapshots().hold_loads = true;
  RunUntil([&stuck] { return stuck.snapshots().held != nullptr; });

  Fill(200, 32 << 10);
  RunFor(kSecond);
  EXPECT_LT(stuck.group().status().last_index, Leader()->group().status().last_index);

  stuck.snapshots().hold_loads = false;
  stuck.snapshots().held();
  ExpectAllEqual();
}

TEST_P(LaggingMemberTest, FollowerWithoutAKeyspaceCatchesUpOnMoreEntriesThanItsApplyQueueHolds) {
  Begin(3);
  Member& behind = RestartFollowerWithoutItsKeyspace();
  behind.snapshots().wanted = false;  // This delays the request for a snapshot.

  Fill(500, 32 << 10);
  ASSERT_EQ(behind.snapshots().loads, 0);
  EXPECT_LT(behind.group().status().last_index, Leader()->group().status().last_index);

  behind.snapshots().hold_loads = true;
  behind.snapshots().Want();
  std::uint64_t most_queued_bytes = 0;
  std::uint64_t most_cached_bytes = 0;
  RunUntil([&] {
    most_queued_bytes = std::max(most_queued_bytes, behind.group().status().apply_queue_bytes);
    most_cached_bytes = std::max(most_cached_bytes, CachedLogBytes(behind));
    return behind.snapshots().held != nullptr;
  });

  // The member has missed 16 MiB. Its queue's limit is 64 KiB, and the leader's send window is 4 MiB.
  EXPECT_LT(most_queued_bytes, 256u << 10);
  EXPECT_LT(most_cached_bytes, 5u << 20);

  behind.snapshots().hold_loads = false;
  behind.snapshots().held();
  ExpectAllEqual();
}

TEST_P(LaggingMemberTest, MemberSendsClientsAwayFromItsSnapshotUntilItHasCaughtUp) {
  Begin(3);
  Member& receiver = Follower();
  receiver.Crash();
  Fill(40);
  Flush();
  ASSERT_TRUE(receiver.Start().ok());
  receiver.snapshots().hold_loads = true;
  RunUntil([&] { return receiver.snapshots().held != nullptr; });
  EXPECT_TRUE(receiver.group().stepped_aside());
  EXPECT_EQ(Put(receiver, "refused"), Fate::kSteppedAside);

  // The receiver still acknowledges entries, so it forms a quorum with the leader.
  Of(6 - Leader()->id().value - receiver.id().value).Crash();
  Fill(2);
  receiver.machine.cold.insert(Leader()->machine.applied().value);
  receiver.snapshots().held();
  RunFor(2 * kSecond);
  EXPECT_FALSE(receiver.group().status().installing);
  EXPECT_TRUE(receiver.group().stepped_aside());

  receiver.machine.Warm();
  RunUntil([&] { return !receiver.group().stepped_aside(); });
  EXPECT_EQ(Put(receiver, "served"), Fate::kApplied);
}

TEST_P(LaggingMemberTest, WriteThatArrivesDuringAnElectionDoesNotWaitForTheSnapshot) {
  Begin(5);
  Member& receiver = Follower();
  receiver.Crash();
  Fill(40);
  Flush();
  ASSERT_TRUE(receiver.Start().ok());
  receiver.snapshots().hold_loads = true;
  RunUntil([&] { return receiver.snapshots().held != nullptr; });
  receiver.group().SetDiskHealth({DiskStage::kRecovering});  // It campaigns late, so another member is elected.
  Leader()->Crash();
  RunUntil([&] { return !receiver.group().leadership().leader; });

  EXPECT_EQ(Put(receiver, "early"), Fate::kSteppedAside);
}

class LostEntriesTest : public GroupTest {
 protected:
  std::optional<Fate> Read(Member& member) {
    std::optional<Fate> fate;
    member.group().ReadBarrier(0, [&fate](Fate outcome) { fate = outcome; });
    RunUntil([&fate] { return fate.has_value(); });
    return fate;
  }
};

// A disk that loses writes without any trace defeats every protocol. Raft and Zab leaders then overwrite the intact
// member's log, and its hashes differ. A Paxos member keeps what it has learned, so it needs another check.
TEST_F(LostEntriesTest, PaxosMemberAheadOfItsLeaderRefusesReads) {
  network_.protocol = consensus::Protocol::kPaxos;
  Begin(3);
  Member& intact = *Leader();
  Member& absent = Follower();
  absent.Crash();
  Member& damaged = Follower();
  const auto image = damaged.disk.Save();
  Fill(10, 10);
  intact.machine.Flush();
  intact.Crash();
  damaged.Crash();
  damaged.disk.Restore(*image);
  ASSERT_TRUE(damaged.Start().ok());
  ASSERT_TRUE(absent.Start().ok());
  RunUntil([this] { return Leader() != nullptr; });

  ASSERT_TRUE(intact.Start().ok());
  RunFor(kSecond);

  EXPECT_NE(Read(intact), Fate::kApplied);
  EXPECT_EQ(intact.group().status().contradicted_at, intact.machine.applied());
}

}  // namespace
}  // namespace quorate::replica
