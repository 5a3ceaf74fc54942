// CapacityMonitor measures this node's memory and free disk space, and tells every local group which nodes are full.
// host/growth_guard.h explains what the groups do with that, and base/limits/capacity.h has the thresholds.
//
// Before the node runs out of memory, the monitor shrinks the caches. While it lacks disk space, the monitor has the
// groups flush their deletions and release their log. If only this node lacks memory, MemoryBrake pauses the groups
// that grow.
//
// The peer table has the capacity of each node. PeerRouter sends this node's capacity to the peers.
//
// Runs on the main thread. Without CapacityOptions, as in the simulator, the node is never full.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "base/limits/capacity.h"
#include "spaces/health/memory_brake.h"
#include "spaces/replicas/replica_set.h"
#include "spaces/replicas/resource_budget.h"

namespace quorate::spaces {

class CapacityMonitor final : private PeerStatusObserver, private ReplicaSetObserver {
 public:
  struct Consumer {
    std::string space;
    std::string model;  // "etcd", "zookeeper", "consul", "sessions", "watches" or "requests".
    std::uint64_t bytes = 0;
  };

  CapacityMonitor(SpaceContext& context, ReplicaSet& replicas, ResourceBudget& budget);
  ~CapacityMonitor() override;
  CapacityMonitor(const CapacityMonitor&) = delete;
  CapacityMonitor& operator=(const CapacityMonitor&) = delete;

  void Tick();  // Call about every 100 ms.

  const MemoryUse& memory() const { return memory_; }
  bool lacks_memory() const { return lacks_memory_; }  // Also true if CapacityOptions::guards_memory is off.
  bool lacks_disk_space() const { return lacks_disk_space_; }
  bool HasDiskSpaceFor(std::uint64_t bytes) const;  // Whether a file of that size would take no space's share.
  std::size_t paused_groups() const { return brake_.paused_groups(); }
  // Returns the memory of each local replica, with the name of its space.
  std::vector<std::pair<std::string, coord::MemoryBreakdown>> MemoryBySpace() const;
  // Returns the data that uses most memory on this node, the largest first. It visits all replicas.
  std::vector<Consumer> LargestConsumers(std::size_t count) const;

 private:
  using Capacities = std::map<coord::NodeTag, host::NodeCapacity>;

  void OnPeerStatus(NodeId) override { Publish(); }
  void OnReplicaStarted(Replica& replica) override;

  void ObserveMemory();
  void PublishMemoryLeft();
  void AdjustCaches(std::uint64_t threshold_bytes);
  void ObserveDisk();
  void MeasureVolume(std::uint64_t logged_bytes);
  void MeasureLargestSpace();
  std::uint64_t MemoryShareBytes() const;
  std::uint64_t DiskShareBytes() const;
  host::NodeCapacity OwnCapacity() const;
  void Publish();

  SpaceContext& context_;
  ReplicaSet& replicas_;
  ResourceBudget& budget_;
  const CapacityOptions& options_ = context_.options.capacity;
  std::uint64_t ticks_ = 0;

  MemoryUse memory_;
  bool lacks_memory_ = false;
  std::uint64_t cache_percent_ = 100;
  MemoryBrake brake_{context_, replicas_};

  VolumeSpace volume_;
  bool lacks_disk_space_ = false;
  bool is_measuring_volume_ = false;
  std::uint64_t logged_at_measurement_ = 0;  // The bytes that the log had written when `volume_` was measured.
  std::uint64_t logged_at_tick_ = 0;
  std::uint64_t recently_logged_bytes_ = 0;  // A moving sum over about a second.

  std::uint64_t unreserved_disk_bytes_ = 0;  // The free space, less the writes that are about to take some of it.

  struct LargestSpace {
    std::uint64_t memory_bytes = 0;
    std::uint64_t disk_bytes = 0;
  };
  std::optional<LargestSpace> largest_;  // Set while the node lacks either resource.

  Capacities published_;  // Empty while no node is full.
  host::GrowthGuard::CapacityOf capacity_of_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
