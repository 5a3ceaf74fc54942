// The inputs of a GroupHost: its settings (HostOptions), the node's resources (GroupServices), and its callbacks to the
// node (HostHooks). The hooks are called on the group's executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/limits/working_memory.h"
#include "base/result.h"
#include "base/time_units.h"
#include "coord/backend.h"
#include "coord/machine.h"
#include "env/clock.h"
#include "env/disk.h"
#include "env/executor.h"
#include "env/transport.h"
#include "host/auto_compaction.h"
#include "host/freshness.h"
#include "host/membership/peer_dialer.h"
#include "host/peers/peer_table.h"
#include "replica/group.h"
#include "replica/snapshot_receiver.h"
#include "replica/snapshot_sender.h"
#include "wal/log.h"

namespace quorate::host {

// All groups of a node share this, to tell a disk that hangs from one that is busy (host/housekeeping.cc).
struct StorageProgress {
  std::atomic<std::uint64_t> flushes = 0;             // Grows when a group sees that a flush has finished.
  std::atomic<std::uint64_t> standstill_seen_ns = 0;  // When a group last found its applying at a standstill, or zero.
};

struct HostOptions {
  ClusterId cluster;
  ClusterId parent_cluster;  // Set for a space, whose `cluster` is its own id. Its backups name this cluster.
  // The group's id, protocol, initial voters, limits and failure callbacks. The host overwrites `make_snapshots`,
  // `fitness_to_lead`, `on_applied` and `on_wake`, and adds its own conditions to `hold` and `may_sleep`.
  replica::GroupOptions group;
  coord::PublishMember self;            // The name and URLs that this member publishes.
  members::MemberList startup_members;  // All members, including this one, as read from the data directory.
  // If set, the group's membership follows the member table. Otherwise the owner calls Group::ChangeMembers.
  bool follows_member_table = true;
  bool has_converted_data =
      false;  // The state was converted from an old server's, and the group has applied nothing since.
  std::int64_t quota_bytes = 0;                               // Limits the keyspace. Zero means no limit.
  std::uint32_t feature_level_max = coord::kFeatureLevelMax;  // The cluster is not raised above this level.
  std::uint64_t feature_level_delay_ns = 0;  // How long a cluster with data waits before it raises its level.
  CompactionPolicy auto_compaction;
  replica::SnapshotSenderOptions sender;
  replica::SnapshotReceiverOptions receiver;
  std::shared_ptr<BoundedReadCounts> bounded_reads = std::make_shared<BoundedReadCounts>();  // Shared by all groups.
  std::uint64_t disk_stall_ns = kSecond;  // A write or sync of the log is overdue after this long.
  std::shared_ptr<StorageProgress> storage_progress = std::make_shared<StorageProgress>();
  // The memory that this node may still use for a moment. All groups share it (host/growth_guard.h).
  std::shared_ptr<std::atomic<std::uint64_t>> memory_left_bytes =
      std::make_shared<std::atomic<std::uint64_t>>(UINT64_MAX);
  std::shared_ptr<WorkingMemory> working_memory = std::make_shared<WorkingMemory>();  // The same, for large requests.
  // If set, returns the observer that writes a replica's changes to the node's journal.
  std::function<std::shared_ptr<coord::ChangeObserver>(GroupId, const std::string& space)> observe_changes;

  // A space's group has no member table and follows the cluster's level (spaces/replicas/reconciler.h).
  bool is_space_group() const { return group.group != GroupId(1); }
};

// The resources that one group uses. All of them must outlive the host.
struct GroupServices {
  wal::Journal& log;
  env::Transport& transport;
  env::Disk& disk;
  env::Executor& executor;
  const env::Clock& clock;
};

// The resources that all groups of a node share.
struct NodeServices {
  wal::Log& log;
  env::Transport& transport;
  env::Disk& disk;
  env::Executor& executor;
  const env::Clock& clock;

  GroupServices ForSystemGroup() const { return {log, transport, disk, executor, clock}; }
};

// Opens a download of `source` in the format of etcd's database file. The download must keep `slot`, which counts
// against the limit of concurrent downloads.
using OpenEtcdFile = std::function<std::unique_ptr<coord::SnapshotDownload>(
    std::shared_ptr<replica::SnapshotSource> source, std::shared_ptr<const bool> slot, env::Executor& executor)>;

struct HostHooks {
  PeerTable* peers = nullptr;  // Required. The node's table, which must outlive the host.
  // Returns the highest feature level that a member's build supports, or zero if that is unknown.
  std::function<std::uint32_t(ReplicaId)> max_feature_level;
  // For a space, returns the level of the system group, or zero if that group is not initialized yet.
  std::function<std::uint32_t()> cluster_level;
  // Called before a membership change is proposed. An error refuses the change.
  std::function<Status()> before_add_member = [] { return Status::Ok(); };
  std::function<Status(ReplicaId)> before_remove_member = [](ReplicaId) { return Status::Ok(); };
  bool strict_reconfig_check = true;  // If false, a member may be added however many voters are unreachable.
  // Returns the node's problems, which the Status RPC lists as errors.
  std::function<std::vector<std::string>()> problems = [] { return std::vector<std::string>(); };
  std::function<void()> on_applied = [] {};      // Called after each loop iteration that applied entries.
  std::function<void()> on_caught_up = [] {};    // See host/membership/catch_up_state.h.
  std::function<void()> periodic_tasks = [] {};  // Called about every 100 ms, unless the group is quiesced.
  OpenEtcdFile open_etcd_file;                   // Required if clients may request a snapshot in etcd's format.
  // Optionally returns a wrapper that the group uses in place of `machine`. The machine outlives the wrapper.
  std::function<std::unique_ptr<replica::StateMachine>(coord::Machine& machine)> wrap_machine;
};

}  // namespace quorate::host
