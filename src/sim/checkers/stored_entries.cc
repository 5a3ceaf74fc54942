#include "sim/checkers/stored_entries.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "sim/checkers/space_monitors.h"
#include "spaces/replicas/replica_spec.h"

namespace quorate::sim {
namespace {

class ObservedLog final : public wal::Log {
 public:
  ObservedLog(ReplicaId member, std::unique_ptr<wal::Log> log, Monitor& monitor)
      : ids_{{coord::kSystemGroup, member}}, log_(std::move(log)), monitors_(monitor.spaces()) {
    for (const auto& [group, spec] : log_->groups()) ids_[group] = spaces::DecodeReplicaSpec(spec).value().self;
  }

  Incarnation incarnation() const override { return log_->incarnation(); }
  bool fresh() const override { return log_->fresh(); }
  std::uint64_t found() const override { return log_->found(); }
  std::uint64_t position() const override { return log_->position(); }
  consensus::Recovered TakeRecovered(GroupId group) override {
    consensus::Recovered recovered = log_->TakeRecovered(group);
    monitors_.MonitorFor(group).stored().OnRecovered(ids_.at(group), recovered);
    return recovered;
  }
  void Begin(GroupId group, Bytes spec, std::function<void()> done) override {
    monitors_.OnReplicaStarted(group, ids_[group] = spaces::DecodeReplicaSpec(spec).value().self);
    log_->Begin(group, std::move(spec), std::move(done));
  }
  void End(GroupId group, std::function<void()> done) override {
    log_->End(group, [this, group, done = std::move(done)] {
      monitors_.OnReplicaDropped(group, ids_.at(group));
      done();
    });
  }
  std::map<GroupId, Bytes> groups() const override { return log_->groups(); }
  std::vector<GroupId> Laggards() const override { return log_->Laggards(); }
  std::uint64_t queued_bytes() const override { return log_->queued_bytes(); }
  bool waits_for_disk() const override { return log_->waits_for_disk(); }
  void Sync(std::function<void()> done) override { log_->Sync(std::move(done)); }
  void Submit(GroupId group, consensus::WriteBatch batch, std::function<void()> done) override {
    std::vector<consensus::LogOp> ops = batch.ops;
    log_->Submit(group, std::move(batch), [this, group, ops = std::move(ops), done = std::move(done)] {
      monitors_.MonitorFor(group).stored().OnDurable(ids_.at(group), ops);
      done();
    });
  }
  void Load(GroupId group, consensus::LoadLog wanted,
            std::function<void(std::vector<consensus::Entry>)> done) override {
    log_->Load(group, wanted, std::move(done));
  }
  void Release(GroupId group, const consensus::SnapshotMeta& meta, LogIndex keep_from) override {
    log_->Release(group, meta, keep_from);
  }
  LogIndex first(GroupId group) const override { return log_->first(group); }
  LogIndex last(GroupId group) const override { return log_->last(group); }
  std::uint64_t bytes() const override { return log_->bytes(); }
  bool low_on_room() const override { return log_->low_on_room(); }
  Status Close() override { return log_->Close(); }
  wal::LogStats stats() const override { return log_->stats(); }

 private:
  std::map<GroupId, ReplicaId> ids_;  // who it is in each
  const std::unique_ptr<wal::Log> log_;
  SpaceMonitors& monitors_;
};

}  // namespace

std::unique_ptr<wal::Log> ObserveLog(ReplicaId member, std::unique_ptr<wal::Log> log, Monitor& monitor) {
  return std::make_unique<ObservedLog>(member, std::move(log), monitor);
}

void StoredEntries::OnRecovered(ReplicaId member, const consensus::Recovered& found) {
  Stored& stored = stored_[member];
  stored.covered = found.snapshot.last;
  stored.entries.clear();
  for (const consensus::Entry& entry : found.log) stored.entries.emplace_hint(stored.entries.end(), entry.index, entry);
}

void StoredEntries::OnDurable(ReplicaId member, const std::vector<consensus::LogOp>& ops) {
  Stored& stored = stored_[member];
  for (const consensus::LogOp& op : ops) {
    if (const auto* put = std::get_if<consensus::PutEntry>(&op)) {
      stored.entries.insert_or_assign(stored.entries.end(), put->entry.index, put->entry);
    } else if (const auto* cut = std::get_if<consensus::TruncateAfter>(&op)) {
      stored.entries.erase(stored.entries.upper_bound(cut->last_kept), stored.entries.end());
    } else {
      stored.covered = std::get<consensus::InstallSnapshot>(op).meta.last;
      stored.entries.clear();
    }
  }
}

bool StoredEntries::Holds(ReplicaId member, const consensus::Entry& entry) const {
  const auto stored = stored_.find(member);
  if (stored == stored_.end()) return false;
  if (entry.index <= stored->second.covered) return true;
  const auto found = stored->second.entries.find(entry.index);
  if (found == stored->second.entries.end()) return false;
  const consensus::Entry& held = found->second;
  return held.kind == entry.kind && held.origin == entry.origin && held.payload == entry.payload;
}

bool StoredEntries::HasQuorum(const std::vector<ReplicaId>& voters, const consensus::Entry& entry) const {
  const auto holders = std::count_if(voters.begin(), voters.end(), [&](ReplicaId one) { return Holds(one, entry); });
  return static_cast<std::uint64_t>(holders) >= (quorum_ != 0 ? quorum_ : voters.size() / 2 + 1);
}

Verdict StoredEntries::OnDecided(const consensus::Entry& entry, const consensus::Membership& members) const {
  if (HasQuorum(members.voters, entry)) return std::nullopt;
  const bool by_former = rule_ == VoterChange::kAlphaWindow && !members.outgoing.empty();
  if (by_former && HasQuorum(members.outgoing, entry)) return std::nullopt;
  return Violation{"durability", "entry " + std::to_string(entry.index.value) + " of ballot " +
                                     std::to_string(entry.ballot.number) +
                                     " is executed, and is not on the disks of a quorum"};
}

}  // namespace quorate::sim
