// StoredEntries: whatever is decided is on the disks of a quorum, when the first member executes it.
//
// Told of what every start has recovered and of each batch that became durable (ObservedLog); a log that says so too
// early is for other checkers. Raft and Zab: a majority of the voters as of the entry before; those of a joint
// configuration that is decided are the new ones, for the entry that ends it may be in force already. Paxos: an entry
// is chosen by the acceptors of alpha slots ago, so while members change either half will do. Reported as `durability`.
// Owned by Monitor. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/ids.h"
#include "consensus/core.h"
#include "sim/checkers/checkers.h"
#include "sim/core/protocols.h"
#include "wal/log.h"

namespace quorate::sim {

class StoredEntries {
 public:
  // `quorum`: of Flexible Paxos' second phase; 0: a majority.
  StoredEntries(VoterChange rule, std::uint64_t quorum) : rule_(rule), quorum_(quorum) {}

  void OnRecovered(ReplicaId member, const consensus::Recovered& found);
  void OnDurable(ReplicaId member, const std::vector<consensus::LogOp>& ops);
  // The first member executes `entry`; `members` are those as of the entry before it.
  Verdict OnDecided(const consensus::Entry& entry, const consensus::Membership& members) const;

 private:
  struct Stored {
    LogIndex covered;  // by a snapshot, or executed and released
    std::map<LogIndex, consensus::Entry> entries;
  };
  bool Holds(ReplicaId member, const consensus::Entry& entry) const;
  bool HasQuorum(const std::vector<ReplicaId>& voters, const consensus::Entry& entry) const;

  const VoterChange rule_;
  const std::uint64_t quorum_;
  std::map<ReplicaId, Stored> stored_;
};

class Monitor;
// A member's log, which tells each group's monitor of what it holds.
std::unique_ptr<wal::Log> ObserveLog(ReplicaId member, std::unique_ptr<wal::Log> log, Monitor& monitor);

}  // namespace quorate::sim
