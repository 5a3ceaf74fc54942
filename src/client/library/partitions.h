// The requests of a worker of a partitioned lock, for Client::Do, Async and Start. `quorate locks run --partitions`
// uses them. They are not part of the library's public API.
#pragma once

#include <quorate/locks.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace quorate::client {

struct WorkerId {
  std::uint64_t ticket = 0;
  std::int64_t session = 0;
};

struct GrantedPartition {
  std::uint32_t number = 0;
  std::int64_t token = 0;
};

struct PartitionChanges {
  WorkerId worker;
  std::vector<GrantedPartition> granted;  // Each token is reported once, and is higher than all earlier ones.
  std::int64_t stop_from = 0;             // If nonzero, stop each partition whose token is at least this high.
};
using PartitionListener = std::function<void(PartitionChanges)>;

// Joins the workers that share `lock.places` partitions. The Grant is the worker's membership, and its end gives up all
// partitions. Until then, `on_changes` runs on the client's thread, also after a failover.
struct JoinWorkers {
  using Result = Grant;
  TakeLock lock;
  PartitionListener on_changes;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// Gives partitions back after their work has stopped. Idempotent.
struct ReleasePartitions {
  using Result = Done;
  std::string name;
  WorkerId worker;
  std::vector<std::int64_t> tokens;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

}  // namespace quorate::client
