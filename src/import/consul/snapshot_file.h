// Reads one of Consul's own snapshot files for an import. The function blocks.
#pragma once

#include <string>

#include "base/result.h"
#include "frontend/consul/migration/import_checks.h"
#include "frontend/consul/migration/records.h"

namespace quorate::cli::consul {

struct SnapshotContents {
  frontend::consul::migration::ConvertedRecords records;
  coord::consul::Index index = 0;
  frontend::consul::migration::DatacenterSettings datacenter;
};

// `datacenter` is for the nodes that do not name theirs. Every error names the file.
Result<SnapshotContents> ReadConsulSnapshot(const std::string& path, const std::string& datacenter);

}  // namespace quorate::cli::consul
