// ContentCounts counts the znodes, Consul records and locks in the rows of a snapshot. Not thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "replica/snapshot_file.h"

namespace quorate::server {

struct ContentCounts {
  std::uint64_t znodes = 0;  // Without the built-in ones, such as / and /zookeeper.
  std::uint64_t consul_keys = 0;
  std::uint64_t consul_services = 0;  // Service instances.
  std::uint64_t locks = 0;            // Grants. A shared lock counts once for each holder.

  void Add(const std::vector<replica::SnapshotRow>& rows);
};

}  // namespace quorate::server
