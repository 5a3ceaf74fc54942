#include "backup/restore/uncommitted_entries.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <vector>

#include "consensus/change.h"
#include "consensus/paxos/messages.h"
#include "consensus/raft/messages.h"
#include "consensus/zab/messages.h"

namespace quorate::server {
namespace {

using consensus::Protocol;
using Indexes = std::vector<std::uint64_t>;

consensus::Membership Voters(std::uint64_t count) {
  consensus::Membership members;
  for (std::uint64_t id = 1; id <= count; ++id) members.voters.emplace_back(id);
  return members;
}

// A log of a group that began with the voters 1, 2 and 3.
struct Sketch {
  std::uint64_t replica = 0;
  // For each entry, its ballot and its value, as in "1a 1b 2c". The value '+' makes five voters of the three.
  std::string entries;
  std::uint64_t commit = 0;
  std::uint64_t compacted = 0;  // The entries up to here are only in the snapshot.
  bool is_whole = true;
  std::uint64_t zab_epoch = 0;
};

Bytes HardStateOf(Protocol protocol, const Sketch& sketch) {
  if (protocol == Protocol::kRaft) {
    consensus::raft::HardState state;
    state.commit = LogIndex(sketch.commit);
    state.bootstrap = Voters(3);
    return EncodeHardState(state);
  }
  if (protocol == Protocol::kZab) {
    consensus::zab::HardState state;
    state.accepted.number = state.current.value = sketch.zab_epoch;
    state.commit = LogIndex(sketch.commit);
    state.bootstrap = Voters(3);
    return EncodeHardState(state);
  }
  consensus::paxos::HardState state;
  state.chosen = LogIndex(sketch.commit);
  state.bootstrap = Voters(3);
  return EncodeHardState(state);
}

ReplicaLog MakeLog(Protocol protocol, const Sketch& sketch) {
  std::vector<consensus::Entry> entries;
  for (std::size_t at = 0; at < sketch.entries.size(); at += 3) {
    consensus::Entry& entry = entries.emplace_back();
    entry.index = LogIndex(entries.size());
    entry.ballot.number = sketch.entries[at] - '0';
    const bool adds_voters = sketch.entries[at + 1] == '+';
    entry.kind = adds_voters ? consensus::EntryKind::kMembership : consensus::EntryKind::kCommand;
    entry.payload = adds_voters ? consensus::EncodeChange({Voters(5), {}}) : Bytes(sketch.entries.substr(at + 1, 1));
  }

  ReplicaLog log;
  log.protocol = protocol;
  log.replica = ReplicaId(sketch.replica);
  if (sketch.compacted != 0)
    log.snapshot = {1, LogIndex(sketch.compacted), entries.at(sketch.compacted - 1).ballot, Voters(3)};
  log.end = LogIndex(entries.size());
  log.hard_state = HardStateOf(protocol, sketch);
  log.is_whole = sketch.is_whole;
  log.read = [entries, compacted = sketch.compacted](LogIndex first) {
    if (first.value <= compacted) return std::vector<consensus::Entry>();
    return std::vector<consensus::Entry>{entries.at(first.value - 1)};
  };
  return log;
}

// Checks that the logs end at `expected`, in whatever order they are given.
void ExpectLastUsable(Protocol protocol, const std::vector<Sketch>& sketches, const Indexes& expected) {
  std::vector<std::size_t> order(sketches.size());
  std::iota(order.begin(), order.end(), 0);
  do {
    std::vector<ReplicaLog> logs;
    logs.reserve(order.size());
    for (const std::size_t i : order) logs.push_back(MakeLog(protocol, sketches[i]));
    const std::vector<LogIndex> found = FindLastUsableEntries(logs).value();
    Indexes in_given_order(order.size());
    for (std::size_t i = 0; i < order.size(); ++i) in_given_order[order[i]] = found[i].value;
    EXPECT_EQ(in_given_order, expected) << consensus::ProtocolName(protocol);
  } while (std::ranges::next_permutation(order).found);
}

void ExpectWithEachProtocol(const std::vector<Sketch>& sketches, const Indexes& expected) {
  for (const Protocol protocol : consensus::kProtocols) ExpectLastUsable(protocol, sketches, expected);
}

TEST(UncommittedEntriesTest, EntriesThatALaterLeaderReplacedAreDiscarded) {
  ExpectWithEachProtocol({{1, "1a 1x 1y 1z", 1}, {2, "1a 2b", 1}}, {1, 2});
}

TEST(UncommittedEntriesTest, EntriesThatAMajorityMayHaveStoredAreKept) {
  ExpectWithEachProtocol({{1, "1a 1b 1c", 1}, {2, "1a", 1}}, {3, 1});
  ExpectWithEachProtocol({{1, "1a 1b", 1}, {2, "1a 1b", 1}, {3, "1a", 1}}, {2, 2, 1});
}

TEST(UncommittedEntriesTest, EntriesThatMostVotersLackAreDiscarded) {
  ExpectWithEachProtocol({{1, "1a 1b 1x", 1}, {2, "1a 1b", 1}, {3, "1a", 1}}, {2, 2, 1});
}

TEST(UncommittedEntriesTest, OnlyWholeLogsOfDifferentVotersCountAsLackingAnEntry) {
  ExpectWithEachProtocol({{1, "1a 1b", 1}, {2, "1a", 1}, {3, "1a", 1, 0, /*is_whole=*/false}}, {2, 1, 1});
  ExpectWithEachProtocol({{1, "1a 1b", 1}, {2, "1a", 1}, {2, "1a", 1}}, {2, 1, 1});
  ExpectWithEachProtocol({{1, "1a 1b", 1}, {2, "1a", 1}, {7, "1a", 1}}, {2, 1, 1});
}

TEST(UncommittedEntriesTest, MajorityIsThatOfTheCurrentVoters) {
  ExpectWithEachProtocol({{1, "1+ 1b", 1}, {2, "1+", 1}, {3, "1+", 1}}, {2, 1, 1});
  ExpectWithEachProtocol({{1, "1+ 1x", 1}, {2, "1+", 1}, {3, "1+", 1}, {5, "1+", 1}}, {1, 1, 1, 1});
}

TEST(UncommittedEntriesTest, OlderCopiesOfTheOtherVotersDiscardNothing) {
  ExpectWithEachProtocol({{1, "1a 1b 1c", 2}, {2, "1a", 1}, {3, "1a", 1}}, {3, 1, 1});
}

TEST(UncommittedEntriesTest, EntriesThatCannotBeComparedWithASnapshotAreKeptOnlyIfKnownToBeCommitted) {
  const Sketch compacted = {2, "1a 1b 2c 2d", 4, /*compacted=*/4};
  ExpectWithEachProtocol({{1, "1a 1b 1x", 2}, compacted}, {2, 4});
  ExpectWithEachProtocol({{1, "1a 1b 1x", 1}, compacted, {3, "1a 1b", 2}}, {2, 4, 2});
}

TEST(UncommittedEntriesTest, EntryOfAnOldTermIsKeptIfTheNewestLogHasIt) {
  // This is figure 8 of the Raft paper. Replica 2 has a later term than replica 1, and yet the wrong entry.
  for (const Protocol protocol : {Protocol::kRaft, Protocol::kZab})
    ExpectLastUsable(protocol, {{1, "1a 2b", 1}, {2, "1a 3x", 1}, {3, "1a 2b 4c", 2}}, {2, 1, 2});
}

TEST(UncommittedEntriesTest, CommittedEntryWinsOverOneOfALaterTerm) {
  ExpectWithEachProtocol({{1, "1a 2b", 2}, {2, "1a 3x", 1}}, {2, 1});
}

TEST(UncommittedEntriesTest, ZabLogOfALaterEpochWinsEvenIfThatEpochHasNoEntry) {
  ExpectLastUsable(Protocol::kZab, {{1, "1a 1x", 1}, {2, "1a", 1, 0, true, /*zab_epoch=*/2}}, {1, 1});
}

TEST(UncommittedEntriesTest, PaxosValueThatAHigherBallotRepeatsIsKept) {
  ExpectLastUsable(Protocol::kPaxos, {{1, "1a 1b 1c", 1}, {2, "1a 2b", 1}}, {3, 2});
}

}  // namespace
}  // namespace quorate::server
