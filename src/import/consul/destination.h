// Destination writes the records of a Consul import to the Quorate cluster, through /v1/quorate/import. Its calls
// block, and may be repeated after a failure. Not thread-safe.
//
// Invariants:
// 1. The catalog records that describe the cluster's own members are never changed.
// 2. A record that existed before the import is removed only if ClaimExistingRecords claimed it, or if it is an ACL
//    record with the same secret or name as an imported one.
// 3. After each Write the cluster is usable: its TTLs are running, and no index is lower than the source's.
#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "coord/consul/operations.h"
#include "frontend/consul/migration/rows.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

using frontend::consul::migration::AddRow;
using frontend::consul::migration::RecordsIn;
using frontend::consul::migration::RowKey;
using frontend::consul::migration::RowKeyOf;
using frontend::consul::migration::Rows;

class Destination {
 public:
  explicit Destination(ServerPool& servers) : servers_(servers) {}

  Status Read();  // Fetches the cluster's current records.
  const Rows& existing() const { return existing_; }
  // Allows later writes to remove the keys, sessions, catalog entries and prepared queries that the cluster already
  // has. Returns the number of such records.
  std::size_t ClaimExistingRecords();
  void ClaimAllRecords();  // Also claims the ACL records, except for the built-in ones.
  bool IsMember(const std::string& node) const { return members_.contains(coord::consul::Lower(node)); }

  // Sends the differences between `desired` and the cluster's known records, and raises the cluster's index to `index`.
  Status Write(const Rows& desired, coord::consul::Index index);
  // Reads the records back and compares them with `desired`. Ignores health checks, whose status the members may
  // already have updated.
  Status Verify(const Rows& desired);
  Status MarkFinished();  // From then on, the agents of the datacenter take over from Consul's.
  Status RenewTtls();     // Keeps TTL sessions and checks alive while their clients still use Consul.

 private:
  coord::consul::Operations Differences(const Rows& desired) const;
  bool IsMemberRecord(const RowKey& key) const;
  Status Send(const coord::consul::Operations& operations);

  ServerPool& servers_;
  Rows existing_;
  bool existing_valid_ = false;    // existing_ matches the cluster.
  std::set<RowKey> imported_;      // Records that this import owns and may remove.
  std::set<std::string> members_;  // The members' node names, in lower case.
};

}  // namespace quorate::cli::consul
