// SnapshotDecoder converts the state in one of Consul's own snapshots (snapshot_format.h) to rows. It takes the state
// in pieces, and holds only the record that is incomplete. Not thread-safe.
//
// A record has nearly the same fields as in Consul's HTTP API, so the decoder rewrites it as JSON and passes it to
// records.h. That also reports the fields that cannot be kept. A record of a kind that Quorate does not have is
// reported in the same way, unless Consul is known to create that kind by itself.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "frontend/consul/migration/import_checks.h"
#include "frontend/consul/migration/records.h"

namespace quorate::frontend::consul::migration {

class SnapshotDecoder {
 public:
  // `datacenter` is for the nodes that do not name theirs.
  explicit SnapshotDecoder(std::string datacenter);
  ~SnapshotDecoder();

  // Both add to `converted`. They return INVALID_ARGUMENT if the state is malformed or incomplete.
  Status Add(std::string_view bytes, ConvertedRecords* converted);
  Status Finish(ConvertedRecords* converted);

  Index last_index() const;
  // Returns what the records show of the datacenter that saved them. REQUIRES that Finish has succeeded.
  DatacenterSettings source() const;

 private:
  class Impl;  // Keeps the headers of the MessagePack library, which are slow to compile, out of this one.
  const std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::frontend::consul::migration
