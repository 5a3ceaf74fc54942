// Reads the members of an etcd cluster, as of the end of one member's log.
//
// Up to etcd 3.5, the authoritative member list is in the version 2 store, which etcd saves in member/snap/*.snap and
// rebuilds from its log. The list in the database may lag, may be empty after a restore, and may contain former
// members. It therefore supplies only names and client URLs, unless no other source fits the log. The functions block
// on disk I/O.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "backup/etcd/etcd_log.h"
#include "base/ids.h"
#include "base/result.h"
#include "coord/cluster/types.h"

namespace quorate::server::etcd_file {

struct EtcdMembership {
  std::vector<coord::MemberInfo> members;  // Sorted by id. Includes changes that are not known to be committed.
  std::vector<ReplicaId> removed;          // Sorted.
  // The voters before the last membership change, if the database has not applied that change. Otherwise empty.
  std::vector<ReplicaId> previous_voters;

  std::vector<ReplicaId> Voters() const;
  const coord::MemberInfo* Find(ReplicaId id) const;  // Null if not found.
  // Returns true if `ids` includes a majority of the voters, and of the previous voters if there are any.
  bool IsQuorum(const std::set<ReplicaId>& ids) const;
  friend bool operator==(const EtcdMembership&, const EtcdMembership&) = default;
};

// Lists the voters in the syntax of --initial-cluster. A member that has never started is named by its id.
std::string FormatVoters(const EtcdMembership& membership);

// `snapshots` is the folder member/snap. `database` is the database file, which has applied the log up to `applied`.
// Returns DATA_LOSS if the description of a member is damaged.
Result<EtcdMembership> ReadEtcdMembership(const EtcdLog& log, const std::string& snapshots, const std::string& database,
                                          std::uint64_t applied);

// Returns FAILED_PRECONDITION if the version 2 store has keys of clients, which no conversion keeps. The store is not
// replayed, so a key counts even if it was deleted after etcd's last snapshot. `how_to_accept` ends the message.
Status RequireNoVersion2Keys(const EtcdLog& log, const std::string& snapshots, const std::string& how_to_accept);

}  // namespace quorate::server::etcd_file
