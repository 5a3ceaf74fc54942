// HostOptions and GroupServices: what a node gives a group's host at its start. Surroundings: what the host asks of the
// node, and tells it, as long as it runs.
//
// Filled by server/ and sim/. Plain values; the functions of Surroundings are called on the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "coord/backend.h"
#include "coord/machine.h"
#include "env/clock.h"
#include "env/disk.h"
#include "env/executor.h"
#include "env/transport.h"
#include "host/auto_compaction.h"
#include "host/membership/peer_table.h"
#include "replica/group.h"
#include "replica/snapshot_receiver.h"
#include "replica/snapshot_sender.h"
#include "wal/log.h"

namespace quorate::host {

struct HostOptions {
  ClusterId cluster;
  // Its number, protocol, first voters and amounts, and what the node does when something fails. `make_snapshots`,
  // `on_applied` and `on_wake` are the host's, and it adds its reasons to `hold` and `may_sleep`.
  replica::GroupOptions group;
  coord::PublishMember self;            // what the cluster is to know of this member
  members::MemberList startup_members;  // who the members are, this one too, as the data directory has it
  // The group's members follow the member table. Without, somebody else changes them (Group::ChangeMembers).
  bool follows_member_table = true;
  std::int64_t quota_bytes = 0;                               // of the keyspace; 0 = no limit
  std::uint32_t feature_level_max = coord::kFeatureLevelMax;  // the cluster is not raised above it
  std::uint64_t feature_level_delay_ns = 0;  // for which a cluster with data stays below what all its members know
  CompactionPolicy auto_compaction;
  replica::SnapshotSenderOptions sender;
  replica::SnapshotReceiverOptions receiver;

  // It has no member table, and its feature level is not its own to choose: spaces/replicas/reconciler.h.
  bool is_space_group() const { return group.group != GroupId(1); }
};

// What a group works with. All of it outlives the host.
struct GroupServices {
  wal::Journal& log;
  env::Transport& transport;
  env::Disk& disk;
  env::Executor& executor;
  const env::Clock& clock;
};

// What a node has once, for all its groups.
struct NodeServices {
  wal::Log& log;
  env::Transport& transport;
  env::Disk& disk;
  env::Executor& executor;
  const env::Clock& clock;

  GroupServices ForSystemGroup() const { return {log, transport, disk, executor, clock}; }  // for group 1
};

// A pinned state as etcd's database file. `place` counts as taken while it is held.
using OpenEtcdFile = std::function<std::unique_ptr<coord::SnapshotDownload>(
    std::shared_ptr<replica::SnapshotSource> source, std::shared_ptr<const bool> place)>;

struct HostHooks {
  std::function<std::set<ReplicaId>()> linked_members;  // the members that can be reached now
  std::function<std::uint32_t(ReplicaId)>
      max_feature_level;  // up to which feature level its build does; 0: nobody can say
  std::function<Status()> before_add_member = [] { return Status::Ok(); };  // before the first other member is added
  std::function<Status(ReplicaId)> before_remove_member = [](ReplicaId) {
    return Status::Ok();
  };  // before one is removed
  std::function<std::vector<std::string>()> problems = [] { return std::vector<std::string>(); };  // status names them
  std::function<void()> on_applied = [] {};      // after each turn in which entries were applied
  std::function<void()> on_caught_up = [] {};    // the tables say what is so now (host/membership/catch_up_state.h)
  std::function<void()> periodic_tasks = [] {};  // about every 100 ms, while the group is awake
  OpenEtcdFile open_etcd_file;                   // REQUIRED where clients may ask for one
  // What stands between the group and its state machine, which outlives it. Empty: nothing does.
  std::function<std::unique_ptr<replica::StateMachine>(coord::Machine& machine)> wrap_machine;
};

}  // namespace quorate::host
