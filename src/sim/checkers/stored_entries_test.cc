#include "sim/checkers/stored_entries.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::sim {
namespace {

constexpr ReplicaId kOne{1}, kTwo{2}, kThree{3}, kFour{4};
const consensus::Membership kMembers{{kOne, kTwo, kThree}, {}, {}};

consensus::Entry EntryToStore(std::uint64_t index, const std::string& payload) {
  consensus::Entry entry;
  entry.index = LogIndex(index);
  entry.kind = consensus::EntryKind::kCommand;
  entry.payload = Bytes::Copy(payload);
  return entry;
}

TEST(StoredEntries, WhatIsDecidedIsOnTheDisksOfAMajority) {
  StoredEntries stored(VoterChange::kJoint, 0);
  const consensus::Entry entry = EntryToStore(1, "a");
  stored.OnDurable(kOne, {consensus::PutEntry{entry}});
  stored.OnDurable(kTwo, {consensus::PutEntry{EntryToStore(1, "b")}});
  stored.OnDurable(kFour, {consensus::PutEntry{entry}});  // no voter
  EXPECT_TRUE(stored.OnDecided(entry, kMembers));
  stored.OnDurable(kTwo, {consensus::TruncateAfter{LogIndex(0)}, consensus::PutEntry{entry}});
  EXPECT_FALSE(stored.OnDecided(entry, kMembers));
}

TEST(StoredEntries, AStartKnowsWhatItRecoveredAndASnapshotCoversTheRest) {
  StoredEntries stored(VoterChange::kJoint, 0);
  consensus::Recovered recovered;
  recovered.snapshot.last = LogIndex(4);
  recovered.log = {EntryToStore(5, "a")};
  stored.OnRecovered(kOne, recovered);
  consensus::SnapshotMeta meta;
  meta.last = LogIndex(5);
  stored.OnDurable(kTwo, {consensus::InstallSnapshot{meta}});
  EXPECT_FALSE(stored.OnDecided(EntryToStore(5, "a"), kMembers));
  EXPECT_TRUE(stored.OnDecided(EntryToStore(5, "b"), kMembers));
  EXPECT_TRUE(stored.OnDecided(EntryToStore(6, "c"), kMembers));
}

TEST(StoredEntries, FlexibleQuorumsAreSmallerAndPaxosMayStillUseTheFormerMembers) {
  const consensus::Membership changing{{kThree, kFour}, {kOne, kTwo}, {}};
  const consensus::Entry entry = EntryToStore(1, "a");
  StoredEntries flexible(VoterChange::kAlphaWindow, 1);
  StoredEntries majority(VoterChange::kAlphaWindow, 0);
  StoredEntries joint(VoterChange::kJoint, 0);
  for (StoredEntries* stored : {&flexible, &majority, &joint}) stored->OnDurable(kOne, {consensus::PutEntry{entry}});
  EXPECT_FALSE(flexible.OnDecided(entry, kMembers));
  EXPECT_TRUE(majority.OnDecided(entry, changing));
  for (StoredEntries* stored : {&majority, &joint}) stored->OnDurable(kTwo, {consensus::PutEntry{entry}});
  EXPECT_FALSE(majority.OnDecided(entry, changing));
  EXPECT_TRUE(joint.OnDecided(entry, changing));
}

}  // namespace
}  // namespace quorate::sim
