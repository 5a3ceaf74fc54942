// Destination: the cluster that takes a Consul's records, through /v1/quorate/import.
//
// Owned by the import, in its thread; its calls await the servers, and may be repeated after a failure. Invariants:
//  1. The members' own nodes stay as they are.
//  2. Of what the cluster had before, nothing is removed but what Claim has named, and ACLs that come again under the
//  same secret or name.
//  3. After each Write the copy can be used as it is: its TTLs run, and no index is below the source's.
#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "cli/common/consul/server_pool.h"
#include "cli/import/consul/rows.h"
#include "coord/consul/operations.h"

namespace quorate::cli::consul {

class Destination {
 public:
  explicit Destination(ServerPool& servers) : servers_(servers) {}

  Status Read();  // what it holds now
  // What clients or an earlier import have put there is the import's to remove. How many records those are.
  std::size_t ClaimExistingRecords();
  bool IsMember(const std::string& node) const { return members_.contains(coord::consul::Lower(node)); }

  // Sends what differs from what it is known to hold.
  Status Write(const Rows& desired, coord::consul::Index index);
  // Reads it back. Checks, which the members may run already, can have moved on.
  Status Verify(const Rows& desired);
  Status RenewTtls();  // their clients still renew them at the source

 private:
  coord::consul::Operations Differences(const Rows& desired) const;
  bool IsMemberRecord(const RowKey& key) const;
  Status Send(const coord::consul::Operations& operations);

  ServerPool& servers_;
  Rows existing_;
  bool existing_valid_ = false;  // held_ is what it holds
  std::set<RowKey> imported_;
  std::set<std::string> members_;
};

}  // namespace quorate::cli::consul
