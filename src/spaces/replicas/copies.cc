#include "spaces/replicas/copies.h"

#include <utility>

#include "base/bug.h"
#include "base/log.h"
#include "replica/snapshot_directory.h"

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kDropAgainNs = 1'000'000'000;

}  // namespace

template <class Task>
auto ReplicaSet::WhileRunning(Task task) {
  return [task = std::move(task), alive = std::weak_ptr<const bool>(alive_)](const auto&... args) {
    if (!alive.expired()) task(args...);
  };
}

ReplicaSet::ReplicaSet(SpaceContext& context) : context_(context) {
  context_.router.Listen(Channel::kReplicas, this);
}

ReplicaSet::~ReplicaSet() {
  context_.router.Listen(Channel::kReplicas, nullptr);
}

Status ReplicaSet::Open() {
  const std::map<GroupId, Bytes> begun = context_.node.log.groups();
  for (const auto& [group, encoded] : begun) {
    const std::optional<ReplicaSpec> spec = DecodeReplicaSpec(encoded);
    if (!spec || spec->group != group) {
      return Status::DataLoss("what the log says of group " + std::to_string(group.value) + " is of a newer format");
    }
    Run(*spec);
  }
  for (const GroupId group : context_.store.groups()) {
    if (group != coord::kSystemGroup && !begun.contains(group)) DropRows(group);
  }
  return Status::Ok();
}

Replica* ReplicaSet::Find(GroupId group) const {
  const auto found = running_.find(group);
  return found == running_.end() ? nullptr : found->second.get();
}

void ReplicaSet::Withdraw(GroupId group, Replica::Withdrawal why) {
  Replica* replica = Find(group);
  if (replica == nullptr || replica->withdrawal() >= why) return;
  replica->strand().Reclaim();
  replica->Withdraw(why);
  for (ReplicaSetObserver* observer : observers_) observer->OnWithdrawn(*replica);
}

// ---- following the table

void ReplicaSet::SyncWithTable() {
  const Seen now{context_.table().changes(), context_.first_group.machine().feature_level(), context_.IsTableReplayed()};
  if ((now == seen_ && !needs_sync_) || alive_ == nullptr) return;
  const Seen before = std::exchange(seen_, now);
  needs_sync_ = false;
  for (auto& [group, version] : followed_) {
    const coord::Space* space = context_.table().Find(group);
    if (space == nullptr) continue;
    if (std::exchange(version, space->version) != space->version || now.level != before.level) {
      Find(group)->OnRowChanged(*space);
    }
  }
  if (now.replayed || QUORATE_BUG(fleet_copy_returns_under_its_id)) ReconcileReplicas();
  if (now == before) return;
  for (ReplicaSetObserver* observer : observers_) observer->OnTableChanged();
}

bool ReplicaSet::IsPlaced(const ReplicaSpec& spec) const {
  const coord::Space* space = context_.table().Find(spec.group);
  if (space == nullptr || space->phase == coord::Space::Phase::kForced) return false;
  return coord::ReplicaOnNode(context_.self, space->wanted) == spec.self ||
         (coord::ReplicaOnNode(context_.self, space->leaving) == spec.self && !QUORATE_BUG(fleet_drops_a_copy_that_still_votes));
}

void ReplicaSet::ReconcileReplicas() {
  std::vector<GroupId> over;
  for (const auto& [group, replica] : running_) {
    if (!IsPlaced(replica->spec())) over.push_back(group);
  }
  for (const auto& [group, broken] : broken_) {
    if (busy_.contains(group)) continue;
    if (!IsPlaced(broken.spec)) {
      over.push_back(group);
    } else if (broken.why.code() == StatusCode::kDataLoss) {
      Renounce(broken.spec);
    }
  }
  for (const GroupId group : over) End(group);

  for (const auto& [group, space] : context_.table().all()) {
    if (running_.contains(group) || broken_.contains(group) || busy_.contains(group)) continue;
    // Also one that is leaving before it ever began: the group may need its vote to let it go.
    const ReplicaId own = coord::ReplicaOnNode(context_.self, space.placed());
    if (!own) continue;
    if (space.phase == coord::Space::Phase::kForced || space.phase == coord::Space::Phase::kRestoring) {
      SignOff(space, own);  // who planted it was an earlier life
    } else {
      Begin(SpecOf(space, own));
    }
  }
}

void ReplicaSet::Finished(GroupId group) {
  busy_.erase(group);
  needs_sync_ = true;
}

void ReplicaSet::Begin(const ReplicaSpec& spec) {
  busy_.insert(spec.group);
  context_.node.log.Begin(spec.group, EncodeReplicaSpec(spec), WhileRunning([this, spec] {
                         Finished(spec.group);
                         Run(spec);
                       }));
}

void ReplicaSet::CreateFromSnapshot(const ReplicaSpec& spec, consensus::SnapshotMeta state) {
  if (alive_ == nullptr) return;
  consensus::WriteBatch batch;
  batch.seq = PersistSeq(1);
  batch.sync = false;  // it goes with the next record
  batch.ops = {consensus::InstallSnapshot{std::move(state)}};
  context_.node.log.Submit(spec.group, std::move(batch), [] {});
  Begin(spec);
}

void ReplicaSet::Run(const ReplicaSpec& spec) {
  const auto applied = [this](Replica& replica) {
    if (!ending_.contains(replica.spec().group)) NotifyApplied(replica);
  };
  const auto stirred = [this](Replica& replica) {
    for (ReplicaSetObserver* observer : observers_) observer->OnStirred(replica);
  };
  const auto damaged = [this, group = spec.group](const Status& why) {
    context_.node.executor.Post(WhileRunning([this, group, why] {
      if (const Replica* replica = Find(group)) Break(replica->spec(), why);
    }));
  };
  Result<std::unique_ptr<Replica>> opened = Replica::Open(context_, spec, {applied, stirred, damaged});
  if (!opened.ok()) return Break(spec, opened.status());
  Replica& replica = *(running_[spec.group] = *std::move(opened));
  followed_[spec.group] = 0;
  if (const coord::Space* space = context_.table().Find(spec.group)) replica.OnRowChanged(*space);
  for (ReplicaSetObserver* observer : observers_) observer->OnReplicaStarted(replica);
}

void ReplicaSet::NotifyApplied(Replica& replica) {
  for (ReplicaSetObserver* observer : observers_) observer->OnApplied(replica);
}

void ReplicaSet::OnReport(GroupId group, const Replica::Figures& figures) {
  Replica& replica = *running_.at(group);
  replica.OnReport(figures);
  for (ReplicaSetObserver* observer : observers_) observer->OnReport(replica);
}

void ReplicaSet::Break(const ReplicaSpec& spec, const Status& why) {
  LogError("the copy of space " + spec.name + " does not open: " + why.message());
  if (running_.contains(spec.group)) End(spec.group);
  broken_[spec.group] = {spec, why};
}

// Once the others can do without it. The space then has a copy too few, and the keeper places one.
void ReplicaSet::Renounce(const ReplicaSpec& spec) {
  coord::Space space = *context_.table().Find(spec.group);
  const auto others =
      std::ranges::count_if(space.voters, [this](ReplicaId voter) { return context_.router.Hears(voter); });
  if (space.phase != coord::Space::Phase::kServing || 2 * others <= std::ssize(space.voters)) return;
  if (std::erase(space.wanted, spec.self) == 0 || space.wanted.empty()) return;
  space.leaving.insert(std::ranges::upper_bound(space.leaving, spec.self), spec.self);
  ++space.generation;
  busy_.insert(spec.group);
  context_.Put(std::move(space), WhileRunning([this, group = spec.group](const Status&) { Finished(group); }));
}

void ReplicaSet::End(GroupId group) {
  busy_.insert(group);
  if (broken_.erase(group) != 0) return Forget(group);
  Replica& replica = *ending_.insert(running_.extract(group)).position->second;
  replica.strand().Reclaim();
  followed_.erase(group);
  for (ReplicaSetObserver* observer : observers_) observer->OnReplicaStopping(replica);
  replica.links().Cut();
  replica.host().group().Abandon();
  const coord::Space* space = context_.table().Find(group);
  const bool forced = space != nullptr && space->phase == coord::Space::Phase::kForced;
  if (forced || replica.host().machine().spaces().desired_config().closed) replica.SaveFinalSnapshot([](const Status&) {});
  Linger(group);
}

void ReplicaSet::Linger(GroupId group) {
  context_.node.executor.After(context_.options.linger_ns, WhileRunning([this, group] {
                              Replica& replica = *ending_.at(group);
                              if (replica.keeping()) return Linger(group);
                              replica.host().group().Abandon();
                              ending_.erase(group);
                              broken_.contains(group) ? Finished(group) : Forget(group);
                            }));
}

void ReplicaSet::Forget(GroupId group) {
  context_.node.log.End(group, WhileRunning([this, group] { DropRows(group); }));
}

// A later copy of the space begins only then: it must find nothing.
void ReplicaSet::DropRows(GroupId group) {
  if (QUORATE_BUG(fleet_rows_outlive_their_copy)) return Finished(group);
  busy_.insert(group);
  replica::RemoveSnapshots(context_.node.disk, group);
  context_.store.Drop(group, WhileRunning([this, group](const Status& status) {
                     if (status.ok()) return Finished(group);
                     context_.node.executor.After(kDropAgainNs, WhileRunning([this, group] { DropRows(group); }));
                   }));
}

// This node has nothing of it, and never will.
void ReplicaSet::SignOff(coord::Space space, ReplicaId replica) {
  const GroupId group = space.group;
  busy_.insert(group);
  std::erase(space.wanted, replica);
  std::erase(space.leaving, replica);
  const Done done = WhileRunning([this, group](const Status&) { Finished(group); });
  space.placed().empty() ? context_.Erase(space, done) : context_.Put(std::move(space), done);
}

void ReplicaSet::Stop(std::uint64_t timeout_ns, std::function<void()> done) {
  alive_.reset();
  const auto left = std::make_shared<std::size_t>(running_.size() + 1);
  const auto one_less = [left, done = std::move(done)](const Status&) {
    if (--*left == 0) done();
  };
  for (const auto& [group, replica] : running_) {
    shutdown_pins_.push_back(replica->strand().Pin());
    replica->host().Stop(timeout_ns, one_less);
  }
  one_less({});
}

// ---- links. All copies were recalled before one changed

void ReplicaSet::OnFrame(ReplicaId node, Bytes body) {
  std::optional<ReplicaFrame> frame = DecodeReplicaFrame(node, context_.self, body);
  if (Replica* replica = frame ? Find(frame->group) : nullptr) replica->links().Deliver(*std::move(frame));
}

void ReplicaSet::OnLinkUp(ReplicaId node) {
  needs_sync_ = needs_sync_ || !broken_.empty();
  for (const auto& [group, replica] : running_) replica->links().Review(node);
}

void ReplicaSet::OnSilent(ReplicaId node) {
  if (QUORATE_BUG(fleet_sleeps_without_its_leader)) return;
  for (const auto& [group, replica] : running_) replica->OnSilent(node);
}

}  // namespace quorate::fleet
