#include "spaces/manager/space_restorer.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "base/reason.h"
#include "base/time_units.h"
#include "coord/txn/participant.h"
#include "replica/snapshot_file.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kRestoreTimeoutNs = 30 * kSecond;
constexpr std::size_t kRestoresMax = 8;
constexpr std::uint64_t kIndexAndBallotMax = std::uint64_t{1} << 62;  // Leaves space for both counters to grow.
// Appended to the name of a space that will replace another. It cannot collide, because valid names contain no dot.
constexpr std::string_view kReplacementSuffix = ".new";

// Keeps errors of background work from reaching the node's store. A bad snapshot file would otherwise be treated as
// corruption of the store itself.
class ErrorIsolatingEngine final : public store::Engine {
 public:
  explicit ErrorIsolatingEngine(std::unique_ptr<store::Engine> engine) : owned_(std::move(engine)), engine_(*owned_) {}
  ~ErrorIsolatingEngine() override { owned_.reset(); }  // Waits for work that still calls this object.

  void Apart(std::function<Status()> work, Done done) override {
    const auto status = std::make_shared<Status>();
    const auto capture_status = [status, work = std::move(work)] {
      *status = work();
      return Status();
    };
    engine_.Apart(capture_status, [status, done = std::move(done)](const Status&) { done(*status); });
  }
  void Read(std::shared_ptr<const store::EngineView> view, Work work, Done done) override {
    engine_.Read(std::move(view), std::move(work), std::move(done));
  }
  void Write(std::function<store::EngineBatch()> build, Done done) override {
    engine_.Write(std::move(build), std::move(done));
  }
  env::Executor& executor() override { return engine_.executor(); }
  std::shared_ptr<const store::EngineView> Pin() override { return engine_.Pin(); }
  LogIndex flushed() const override { return engine_.flushed(); }
  std::unique_ptr<store::EngineInstall> BeginInstall(LogIndex last) override { return engine_.BeginInstall(last); }
  store::EngineStats stats() const override { return engine_.stats(); }

 private:
  std::unique_ptr<store::Engine> owned_;
  store::Engine& engine_;
};

// A record of etcd's keys may be history, of which only its revision stays in memory.
std::uint64_t ResidentBytesMinOf(const replica::SnapshotRow& row) {
  constexpr std::uint64_t kRevisionBytes = 16;
  const auto table = static_cast<store::Table>(row.table);
  if (table == store::Table::kValue) return 0;
  return table == store::Table::kKv ? kRevisionBytes : row.key.size() + row.value.size();
}

Status ValidateRestoredState(const coord::Machine& machine, std::uint32_t cluster_level) {
  if (machine.feature_level() > cluster_level) {
    return Status::FailedPrecondition("quorate: the snapshot is of feature level " +
                                      std::to_string(machine.feature_level()) + ", and this cluster of " +
                                      std::to_string(cluster_level) + ": upgrade it first");
  }
  if (machine.revision() > replica::kRestoredRevisionMax)
    return Status::InvalidArgument("quorate: the snapshot's revision is too high");
  if (!machine.participant().intents().all().empty())
    return Status::InvalidArgument("quorate: the snapshot still has open transactions: use quorate space restore");
  if (machine.spaces().desired_config().generation == 0 && machine.spaces().all().empty() && machine.members().empty())
    return {};
  return Status::InvalidArgument("quorate: the snapshot still has its former members: use quorate space restore");
}

}  // namespace

std::string ReplacedName(const std::string& name, GroupId group) {
  return name + ".old-" + std::to_string(group.value);
}

struct SpaceRestorer::Restore {
  ReplicaSpec spec;
  std::unique_ptr<store::Engine> engine;
  std::unique_ptr<coord::Machine> machine;
  std::unique_ptr<replica::SnapshotSink> sink;
  replica::SnapshotReader reader;
  Done pending_callback;
  std::uint64_t last_progress_ns = 0;
  std::uint64_t resident_bytes_min = 0;
};

void SpaceRestorer::Begin(coord::Space requested, bool replace, std::function<void(Result<GroupId>)> done,
                          const OptionalOrigin& origin) {
  const auto group = std::make_shared<GroupId>();
  const auto attempt =
      lifetime_.Guard([this, requested = std::move(requested), replace, group, origin](const Done& attempt_done) {
        Result<coord::Space> row = PrepareRestore(requested, replace);
        if (!row.ok()) return attempt_done(row.status());
        *group = row->group;
        restores_.at(*group)->pending_callback = attempt_done;
        context_.Put(*std::move(row), PostStep(*group, &SpaceRestorer::OnStepDone), origin);
      });
  manager_.admin().RunWithLatestTable(
      attempt, [group, done = std::move(done)](const Status& status) { status.ok() ? done(*group) : done(status); });
}

Result<coord::Space> SpaceRestorer::PrepareRestore(coord::Space requested, bool replace) {
  if (restores_.size() >= kRestoresMax) {
    return Status::ResourceExhausted("quorate: this node restores " + std::to_string(kRestoresMax) + " spaces already");
  }
  Result<coord::Space> row = manager_.admin().NewRow(std::move(requested));
  if (!row.ok()) return row;
  const ReplicaId replica = coord::MakeReplicaId(context_.self, row->generation);
  row->phase = coord::Space::Phase::kRestoring;
  row->initial_voters = row->voters = row->desired = {replica};
  auto restore = std::make_shared<Restore>();
  restore->spec = MakeReplicaSpec(*row, replica);
  if (replace && context_.table().FindByName(row->name) != nullptr) {
    row->name += kReplacementSuffix;
    row->ports.clear();
  }
  ASSIGN_OR_RETURN(std::unique_ptr<store::Engine> engine, context_.store.Open(row->group, LogIndex(1)));
  restore->engine = std::make_unique<ErrorIsolatingEngine>(std::move(engine));
  coord::MachineOptions options = context_.options.machine;
  options.group = row->group;
  ASSIGN_OR_RETURN(restore->machine, coord::Machine::Open(std::move(options), *restore->engine));
  manager_.replicas().Reserve(row->group);
  restores_[row->group] = std::move(restore);
  return row;
}

// The step runs in a separate task because it may destroy the object that invokes the callback.
Done SpaceRestorer::PostStep(GroupId group, void (SpaceRestorer::*step)(GroupId, const Status&)) {
  return [this, group, step, restore = std::weak_ptr(restores_.at(group))](const Status& status) {
    if (restore.expired()) return;
    context_.node.executor.Post([this, group, step, restore, status] {
      if (!restore.expired()) (this->*step)(group, status);
    });
  };
}

void SpaceRestorer::AddChunk(GroupId group, std::string_view bytes, Done done) {
  const auto found = restores_.find(group);
  if (found == restores_.end() || found->second->pending_callback) {
    return done(Status::FailedPrecondition("quorate: this node does not wait for that snapshot: begin again"));
  }
  Restore& restore = *found->second;
  restore.pending_callback = std::move(done);
  const Status parse_status = ParseChunk(restore, bytes);
  std::vector<replica::SnapshotRow> rows = restore.reader.TakeRows();
  if (!parse_status.ok() || rows.empty()) return OnStepDone(group, parse_status);

  for (const replica::SnapshotRow& row : rows) restore.resident_bytes_min += ResidentBytesMinOf(row);
  if (context_.IsFull(context_.self) || restore.resident_bytes_min > *context_.options.host.memory_left_bytes) {
    OnStepDone(group,
               Status::ResourceExhausted("quorate: this node lacks the memory or the disk space for that space"));
    return;
  }
  restore.sink->Add(std::move(rows), PostStep(group, &SpaceRestorer::OnStepDone));
}

Status SpaceRestorer::ParseChunk(Restore& restore, std::string_view bytes) const {
  if (context_.node.log.low_on_room())
    return {StatusCode::kResourceExhausted, "quorate: this node's disk is full", Reason::kDiskFull};
  RETURN_IF_ERROR(restore.reader.Add(bytes));
  const std::optional<replica::SnapshotHeader>& header = restore.reader.header();
  if (restore.sink != nullptr || !header) return {};
  if (!header->meta.last || header->meta.last.value > kIndexAndBallotMax ||
      header->meta.ballot.number > kIndexAndBallotMax) {
    return Status::InvalidArgument("quorate: no log can go on from that snapshot");
  }
  restore.sink = restore.machine->BeginInstall(header->meta.last);
  return {};
}

void SpaceRestorer::OnStepDone(GroupId group, const Status& status) {
  if (!status.ok()) return Abort(group, status);
  Restore& restore = *restores_.at(group);
  restore.last_progress_ns = context_.now_ns();
  if (!restore.reader.complete()) return std::exchange(restore.pending_callback, nullptr)({});
  restore.sink->Finish(restore.reader.header()->state_hash, PostStep(group, &SpaceRestorer::OnSnapshotInstalled));
}

void SpaceRestorer::OnSnapshotInstalled(GroupId group, const Status& status) {
  Restore& restore = *restores_.at(group);
  const Status validation =
      status.ok() ? ValidateRestoredState(*restore.machine, context_.system_group.machine().feature_level()) : status;
  if (!validation.ok()) return Abort(group, validation);
  CHECK(restore.reader.complete()) << "space " << restore.spec.name << " would start with a part of its snapshot";
  const ReplicaSpec spec = restore.spec;
  const Done done = restore.pending_callback;
  consensus::SnapshotMeta meta = restore.reader.header()->meta;
  meta.members = {spec.voters, {}, {}};
  restores_.erase(group);
  manager_.replicas().CreateFromSnapshot(spec, std::move(meta));
  done({});
}

void SpaceRestorer::Abort(GroupId group, const Status& reason) {
  const Done done = restores_.at(group)->pending_callback;
  LogInfo("space " + restores_.at(group)->spec.name + " was not restored: " + reason.message());
  restores_.erase(group);
  manager_.replicas().Unreserve(group);
  if (done) done(reason);
}

void SpaceRestorer::Tick() {
  for (auto it = restores_.begin(); it != restores_.end();) {
    const auto& [group, restore] = *it++;
    if (restore->pending_callback) continue;
    const coord::Space* row = context_.table().Find(group);
    const bool still_restoring = row != nullptr && row->phase == coord::Space::Phase::kRestoring;
    if (still_restoring && context_.now_ns() < restore->last_progress_ns + kRestoreTimeoutNs) continue;
    Abort(group, Status::Unavailable(still_restoring ? "the rest of its snapshot does not come" : "it was deleted"));
  }
  if (pending_operations_ != 0 || !context_.IsTableReplayed() || idle_at_changes_ == context_.table().change_count())
    return;
  idle_at_changes_ = context_.table().change_count();
  for (const auto& [group, row] : context_.table().all()) {
    if (row.phase != coord::Space::Phase::kRestoring) continue;
    idle_at_changes_ = 0;
    if (manager_.replicas().Find(group) == nullptr) continue;
    coord::Space space = row;
    if (space.name.ends_with(kReplacementSuffix)) space.name.resize(space.name.size() - kReplacementSuffix.size());
    const coord::Space* existing = context_.table().FindByName(space.name);
    const GroupId name_owner = existing == nullptr ? group : existing->group;
    ++pending_operations_;
    manager_.status_collector().Collect(name_owner, lifetime_.Guard([this, space, name_owner](const Reports& reports) {
      --pending_operations_;
      const ReplicaReport* best_report = MostAuthoritativeReport(reports, name_owner);
      StartServing(space, best_report != nullptr && best_report->is_leader);
    }));
  }
}

// To replace a space, the rename of the old row and the update of the new row are proposed together. If the rename is
// rejected, the update is rejected too, because the name is still taken.
void SpaceRestorer::StartServing(coord::Space space, bool old_has_leader) {
  const coord::Space* restoring_row = context_.table().Find(space.group);
  if (restoring_row == nullptr || restoring_row->version != space.version) return;
  const auto put = [this](coord::Space row) {
    ++pending_operations_;
    context_.Put(std::move(row), lifetime_.Guard([this](const Status&) { --pending_operations_; }));
  };
  if (const coord::Space* existing = context_.table().FindByName(space.name);
      existing != nullptr && existing->group != space.group) {
    coord::Space old = *existing;
    old.name = ReplacedName(old.name, old.group);
    space.ports = std::exchange(old.ports, {});
    const bool serving = old.phase == coord::Space::Phase::kServing;
    if (serving) ++old.generation;
    const bool close_gracefully =
        serving && old_has_leader && IsMajorityReachable(old.voters, manager_.repairer().nodes());
    old.phase = close_gracefully ? coord::Space::Phase::kDeleting : coord::Space::Phase::kForceDeleting;
    put(std::move(old));
  }
  space.phase = coord::Space::Phase::kServing;
  put(std::move(space));
}

}  // namespace quorate::spaces
