#include "spaces/replicas/replica_set.h"

#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/log.h"
#include "base/time_units.h"
#include "replica/snapshot_directory.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kDropRetryNs = kSecond;

}  // namespace

ReplicaSet::ReplicaSet(SpaceContext& context) : context_(context) {
  context_.router.Listen(Channel::kReplicas, this);
}

ReplicaSet::~ReplicaSet() {
  context_.router.Listen(Channel::kReplicas, nullptr);
}

Status ReplicaSet::Open() {
  const std::map<GroupId, Bytes> logged_groups = context_.node.log.groups();
  for (const auto& [group, encoded] : logged_groups) {
    const std::optional<ReplicaSpec> spec = DecodeReplicaSpec(encoded);
    if (!spec || spec->group != group) {
      return Status::DataLoss("the log's record of group " + std::to_string(group.value) + " has a newer format");
    }
    StartReplica(*spec);
  }
  for (const GroupId group : context_.store.groups()) {
    if (group != coord::kSystemGroup && !logged_groups.contains(group)) DropRows(group);
  }
  return Status::Ok();
}

Replica* ReplicaSet::Find(GroupId group) const {
  const auto found = running_.find(group);
  return found == running_.end() ? nullptr : found->second.get();
}

void ReplicaSet::Withdraw(GroupId group, Replica::Withdrawal reason) {
  Replica* replica = Find(group);
  if (replica == nullptr || replica->withdrawal() >= reason) return;
  replica->strand().Reclaim();
  replica->Withdraw(reason);
  for (ReplicaSetObserver* observer : observers_) observer->OnWithdrawn(*replica);
}

// ---- following the table

void ReplicaSet::SyncWithTable() {
  const TableState current{context_.table().change_count(), context_.system_group.machine().feature_level(),
                           context_.IsTableReplayed()};
  if ((current == last_table_state_ && !needs_sync_) || lifetime_.ended()) return;
  const TableState previous = std::exchange(last_table_state_, current);
  needs_sync_ = false;
  for (auto& [group, version] : row_versions_) {
    const coord::Space* space = context_.table().Find(group);
    if (space == nullptr) continue;
    if (std::exchange(version, space->version) != space->version || current.level != previous.level) {
      Find(group)->OnRowChanged(*space);
    }
  }
  if (current.replayed || QUORATE_BUG(spaces_replica_id_reused)) ReconcileReplicas();
  if (current == previous) return;
  for (ReplicaSetObserver* observer : observers_) observer->OnTableChanged();
}

bool ReplicaSet::IsPlaced(const ReplicaSpec& spec) const {
  const coord::Space* space = context_.table().Find(spec.group);
  if (space == nullptr || space->phase == coord::Space::Phase::kForceDeleting) return false;
  return coord::ReplicaOnNode(context_.self, space->desired) == spec.self ||
         coord::ReplicaOnNode(context_.self, space->readers) == spec.self ||
         (coord::ReplicaOnNode(context_.self, space->leaving) == spec.self && !QUORATE_BUG(spaces_voter_dropped_early));
}

void ReplicaSet::ReconcileReplicas() {
  std::vector<GroupId> to_stop;
  for (const auto& [group, replica] : running_) {
    if (!IsPlaced(replica->spec())) to_stop.push_back(group);
  }
  for (const auto& [group, broken] : broken_) {
    if (busy_.contains(group)) continue;
    if (!IsPlaced(broken.spec)) {
      to_stop.push_back(group);
    } else if (broken.error.code() == StatusCode::kDataLoss) {
      RequestReplacement(broken.spec);
    }
  }
  for (const GroupId group : to_stop) StopReplica(group);

  for (const auto& [group, space] : context_.table().all()) {
    if (running_.contains(group) || broken_.contains(group) || busy_.contains(group)) continue;
    // Even a replica that is already leaving is created, because the group may need its vote to remove it.
    const ReplicaId local_id = coord::ReplicaOnNode(context_.self, space.placed());
    if (!local_id) continue;
    if (space.phase == coord::Space::Phase::kForceDeleting || space.phase == coord::Space::Phase::kRestoring) {
      RemoveFromRow(space, local_id);  // Force-deleted, or its restore failed or was interrupted.
    } else {
      CreateReplica(MakeReplicaSpec(space, local_id));
    }
  }
}

void ReplicaSet::ClearBusy(GroupId group) {
  busy_.erase(group);
  needs_sync_ = true;
}

void ReplicaSet::CreateReplica(const ReplicaSpec& spec) {
  CHECK(!HasReplica(spec.group)) << "group " << spec.group.value << " would begin twice";
  busy_.insert(spec.group);
  context_.node.log.Begin(spec.group, EncodeReplicaSpec(spec), lifetime_.Guard([this, spec] {
    ClearBusy(spec.group);
    StartReplica(spec);
  }));
}

void ReplicaSet::CreateFromSnapshot(const ReplicaSpec& spec, consensus::SnapshotMeta snapshot) {
  if (lifetime_.ended()) return;
  consensus::WriteBatch batch;
  batch.seq = PersistSeq(1);
  batch.sync = false;  // It is synced with the Begin record that follows.
  batch.ops = {consensus::InstallSnapshot{std::move(snapshot)}};
  context_.node.log.Submit(spec.group, std::move(batch), [] {});
  CreateReplica(spec);
}

void ReplicaSet::StartReplica(const ReplicaSpec& spec) {
  CHECK(!HasReplica(spec.group)) << "group " << spec.group.value << " would run twice";
  const auto on_applied = [this](Replica& replica) {
    if (!stopping_.contains(replica.spec().group)) NotifyApplied(replica);
  };
  const auto on_activity = [this](Replica& replica) {
    for (ReplicaSetObserver* observer : observers_) observer->OnActivity(replica);
  };
  const auto on_damage = [this, group = spec.group](const Status& reason) {
    context_.node.executor.Post(lifetime_.Guard([this, group, reason] {
      if (const Replica* replica = Find(group)) MarkBroken(replica->spec(), reason);
    }));
  };
  Result<std::unique_ptr<Replica>> opened = Replica::Open(context_, spec, {on_applied, on_activity, on_damage});
  if (!opened.ok()) return MarkBroken(spec, opened.status());
  Replica& replica = *(running_[spec.group] = *std::move(opened));
  row_versions_[spec.group] = 0;
  if (const coord::Space* space = context_.table().Find(spec.group)) replica.OnRowChanged(*space);
  for (ReplicaSetObserver* observer : observers_) observer->OnReplicaStarted(replica);
}

void ReplicaSet::NotifyApplied(Replica& replica) {
  for (ReplicaSetObserver* observer : observers_) observer->OnApplied(replica);
}

void ReplicaSet::OnReport(GroupId group, const Replica::Stats& stats) {
  Replica& replica = *running_.at(group);
  replica.OnReport(stats);
  for (ReplicaSetObserver* observer : observers_) observer->OnReport(replica);
}

void ReplicaSet::MarkBroken(const ReplicaSpec& spec, const Status& reason) {
  LogError("the replica of space " + spec.name + " cannot be opened: " + reason.message());
  const coord::Space* row = context_.table().Find(spec.group);
  if ((row != nullptr ? row->voters : spec.voters) == std::vector{spec.self}) {
    const std::string& name = row != nullptr ? row->name : spec.name;
    LogError("space " + name + " has no other voter, and serves no client. Restore it with `quorate space restore " +
             name +
             " --replace FILE`. Instead of a backup, `--from-data-dir DIR` tries a copy of this node's data directory");
  }
  if (running_.contains(spec.group)) StopReplica(spec.group);
  broken_[spec.group] = {spec, reason};
}

// Marks a corrupt replica as leaving, if the other voters have a quorum without it. The space is then one replica
// short, so ReplicaRepairer adds a new one. A corrupt read replica is dropped at once, and added again likewise.
void ReplicaSet::RequestReplacement(const ReplicaSpec& spec) {
  coord::Space space = *context_.table().Find(spec.group);
  const auto reachable_voters =
      std::ranges::count_if(space.voters, [this](ReplicaId voter) { return context_.router.IsReachable(voter); });
  if (space.phase != coord::Space::Phase::kServing || 2 * reachable_voters <= std::ssize(space.voters)) return;
  if (std::erase(space.readers, spec.self) == 0) {
    if (std::erase(space.desired, spec.self) == 0 || space.desired.empty()) return;
    space.leaving.insert(std::ranges::upper_bound(space.leaving, spec.self), spec.self);
  }
  ++space.generation;
  busy_.insert(spec.group);
  context_.Put(std::move(space), lifetime_.Guard([this, group = spec.group](const Status&) { ClearBusy(group); }));
}

void ReplicaSet::StopReplica(GroupId group) {
  busy_.insert(group);
  if (broken_.erase(group) != 0) return RemoveFromLog(group);
  CHECK(running_.contains(group) && !stopping_.contains(group)) << "group " << group.value;
  Replica& replica = *stopping_.insert(running_.extract(group)).position->second;
  replica.strand().Reclaim();
  row_versions_.erase(group);
  for (ReplicaSetObserver* observer : observers_) observer->OnReplicaStopping(replica);
  replica.links().DisconnectAll();
  replica.host().group().Abandon();
  const coord::Space* space = context_.table().Find(group);
  const bool forced = space != nullptr && space->phase == coord::Space::Phase::kForceDeleting;
  if (forced || replica.host().machine().spaces().desired_config().closed)
    replica.SaveFinalSnapshot([](const Status&) {});
  DestroyAfterLinger(group);
}

void ReplicaSet::DestroyAfterLinger(GroupId group) {
  context_.node.executor.After(context_.options.linger_ns, lifetime_.Guard([this, group] {
    Replica& replica = *stopping_.at(group);
    if (replica.saving_snapshot()) return DestroyAfterLinger(group);
    replica.host().group().Abandon();
    stopping_.erase(group);
    broken_.contains(group) ? ClearBusy(group) : RemoveFromLog(group);
  }));
}

void ReplicaSet::RemoveFromLog(GroupId group) {
  CHECK(!HasReplica(group)) << "group " << group.value << " would run after its End record";
  context_.node.log.End(group, lifetime_.Guard([this, group] { DropRows(group); }));
}

// The group stays busy until its data is gone, because a later replica of the space must start empty.
void ReplicaSet::DropRows(GroupId group) {
  if (QUORATE_BUG(spaces_rows_outlive_their_replica)) return ClearBusy(group);
  busy_.insert(group);
  replica::RemoveSnapshots(context_.node.disk, group);
  context_.store.Drop(group, lifetime_.Guard([this, group](const Status& status) {
    if (status.ok()) return ClearBusy(group);
    context_.node.executor.After(kDropRetryNs, lifetime_.Guard([this, group] { DropRows(group); }));
  }));
}

// Takes a replica out of the row. This node has no data for that replica and will never create it.
void ReplicaSet::RemoveFromRow(coord::Space space, ReplicaId replica) {
  const GroupId group = space.group;
  busy_.insert(group);
  std::erase(space.desired, replica);
  std::erase(space.leaving, replica);
  std::erase(space.readers, replica);
  const Done done = lifetime_.Guard([this, group](const Status&) { ClearBusy(group); });
  space.placed().empty() ? context_.Erase(space, done) : context_.Put(std::move(space), done);
}

void ReplicaSet::Stop(std::uint64_t timeout_ns, std::function<void()> done) {
  lifetime_.End();
  const auto remaining = std::make_shared<std::size_t>(running_.size() + 1);
  const auto on_stopped = [remaining, done = std::move(done)](const Status&) {
    if (--*remaining == 0) done();
  };
  for (const auto& [group, replica] : running_) {
    shutdown_pins_.push_back(replica->strand().Pin());
    replica->host().Stop(timeout_ns, on_stopped);
  }
  on_stopped({});
}

// ---- links. All spaces have been reclaimed before a link changes.

// If the disk is full or hangs, the entries of many spaces together could exhaust the memory, so frames are dropped. A
// link must deliver a prefix of its frames. After one dropped frame, all later ones are therefore dropped too, and the
// link is replaced when the log has caught up. The leaders then send the entries again.
void ReplicaSet::LimitLogQueue(NodeId sender) {
  const std::uint64_t queued = context_.node.log.queued_bytes();
  if (queued > context_.options.log_queue_bytes_max) {
    if (lossy_links_.empty()) {
      LogWarn(std::to_string(queued) + " bytes wait for the log's disk: messages to this node's spaces are dropped");
    }
    lossy_links_.insert(sender);
  } else if (queued < context_.options.log_queue_bytes_max / 2) {
    for (const NodeId peer : lossy_links_) context_.options.close_link(peer);
  }
}

void ReplicaSet::OnFrame(NodeId node, Bytes body) {
  LimitLogQueue(node);
  if (lossy_links_.contains(node)) {
    ++dropped_frames_;
    return;
  }
  std::optional<ReplicaFrame> frame = DecodeReplicaFrame(node, context_.self, body);
  if (Replica* replica = frame ? Find(frame->group) : nullptr) replica->links().Deliver(*std::move(frame));
}

void ReplicaSet::OnLinkUp(NodeId node) {
  lossy_links_.erase(node);
  RefreshLinks(node);
}

void ReplicaSet::RefreshLinks(NodeId node) {
  needs_sync_ = needs_sync_ || !broken_.empty();
  for (const auto& [group, replica] : running_) replica->links().RefreshLink(node);
}

void ReplicaSet::OnSilent(NodeId node) {
  if (QUORATE_BUG(spaces_quiesced_without_a_leader)) return;
  for (const auto& [group, replica] : running_) replica->OnPeerSilent(node);
}

void ReplicaSet::OnReachChanged(NodeId) {
  for (const auto& [group, replica] : running_) replica->OnPeerReachChanged();
}

}  // namespace quorate::spaces
