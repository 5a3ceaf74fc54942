#include "sim/checkers/monitor.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/check.h"
#include "sim/checkers/space_monitors.h"
#include "store/dead_lists.h"
#include "store/state_hash.h"
#include "store/write_buffer.h"

namespace quorate::sim {
namespace {

std::set<std::string> DeadKeysOf(const store::MemoryStorage::Image& image) {
  std::set<std::string> keys;
  const auto lists = image.tables.find(store::Table::kDead);
  if (lists == image.tables.end()) return keys;

  for (const auto& [key, value] : lists->second) {
    const store::DeadList list = store::DecodeDeadList(key, value.view()).value_or(store::DeadList());
    for (const store::DeadRecord& record : list.records) keys.insert(store::EncodeRecordKey(record.key));
  }
  return keys;
}

// The sum over the rows of all replicated tables, as store/state_hash.h defines it. Dead rows do not count.
std::uint64_t HashOf(const store::MemoryStorage::Image& image) {
  const std::set<std::string> dead = DeadKeysOf(image);
  std::uint64_t hash = 0;
  for (const store::Table table : store::kReplicatedTables) {
    const auto rows = image.tables.find(table);
    if (table == store::Table::kValue || rows == image.tables.end()) continue;
    for (const auto& [key, value] : rows->second) {
      if (table != store::Table::kKv || !dead.contains(key)) hash += store::RecordHash(table, key, value.view());
    }
  }
  return hash;
}

std::string On(ReplicaId member, LogIndex applied) {
  return "member " + std::to_string(member.value) + " at applied index " + std::to_string(applied.value);
}

}  // namespace

Monitor::Monitor(TraceHash& trace, consensus::Protocol protocol, consensus::Membership initial, std::uint64_t quorum)
    : trace_(trace),
      protocol_(protocol),
      log_agreement_(RulesOf(protocol).entries_keep_ballot),
      stored_(RulesOf(protocol).voter_change, quorum),
      membership_(RulesOf(protocol).voter_change, std::move(initial)),
      spaces_(std::make_unique<SpaceMonitors>(trace, *this)) {}

Monitor::~Monitor() = default;

void Monitor::ReportTo(Monitor& first_group, GroupId group, std::string name) {
  first_group_ = &first_group;
  group_ = group;
  space_ = std::move(name);
}

void Monitor::Report(Verdict verdict) {
  if (verdict) Report(std::move(verdict->checker), std::move(verdict->message));
}

void Monitor::Report(std::string checker, std::string message) {
  if (of_a_space()) return first_group_->Report(std::move(checker), "space " + space_ + ": " + message);
  violations_.push_back({std::move(checker), std::move(message)});
}

void Monitor::OnDecided(ReplicaId member, const consensus::Entry& entry) {
  trace_.Mix(member.value);
  trace_.Mix(entry.index.value);
  trace_.Mix(entry.ballot.number);
  const bool first = entry.index > log_agreement_.longest();
  Report(log_agreement_.OnDecided(member, entry));
  if (first) Report(stored_.OnDecided(entry, membership_.members()));
  if (first && entry.kind == consensus::EntryKind::kMembership) Report(membership_.OnDecided(entry));
}

void Monitor::OnExecuted(ReplicaId member, const consensus::Entry& entry, const coord::Machine& machine,
                         const replica::Outcome* outcome, std::uint64_t now_ns) {
  Report(applied_revision_.OnApplied(member, machine.applied(), machine.revision()));
  CompareState(member, machine);
  const auto* given = dynamic_cast<const coord::CommandOutcome*>(outcome);
  CHECK(given != nullptr) << "an executed entry without an outcome";
  if (spaces().on_applied) spaces().on_applied(group_, member, entry, machine, *given);
  if (!of_a_space() || !spaces().on_applied) Report(model_.OnExecuted(member, entry, *given, now_ns));
  if (entry.index <= executed_) return;
  executed_ = entry.index;
  spaces().OnFirstApplied(group_, machine);
}

void Monitor::OnRecovered(ReplicaId member, const consensus::Core& core) {
  switch (protocol_) {
    case consensus::Protocol::kRaft:
      return Report(raft_promises_.OnStart(member, core));
    case consensus::Protocol::kPaxos:
      return Report(paxos_promises_.OnStart(member, core));
    case consensus::Protocol::kZab:
      return Report(zab_promises_.OnStart(member, core));
  }
}

void Monitor::OnSent(ReplicaId from, ReplicaId to, const Bytes& frame) {
  if (spaces().OnSent(from, to, frame)) return;
  switch (protocol_) {
    case consensus::Protocol::kRaft:
      return Report(raft_promises_.OnSent(from, to, frame));
    case consensus::Protocol::kPaxos:
      return Report(paxos_promises_.OnSent(from, frame));
    case consensus::Protocol::kZab:
      return Report(zab_promises_.OnSent(from, to, frame));
  }
}

void Monitor::OnLeadership(ReplicaId member, const consensus::Leadership& leadership) {
  Report(one_leader_.OnLeadership(member, leadership));
}

void Monitor::OnLeadership(ReplicaId member, const consensus::Leadership& leadership,
                           const consensus::Membership& members) {
  OnLeadership(member, leadership);
  if (protocol_ != consensus::Protocol::kRaft) return;
  if (leadership.role != consensus::Role::kLeader || leadership.ballot <= elected_) return;
  elected_ = leadership.ballot;
  Report(MembershipChecker::OnElected(member, leadership, members, [&](ReplicaId voter) {
    return raft_promises_.Voted(voter, leadership.ballot.number, member);
  }));
}

void Monitor::OnState(ReplicaId member, const coord::Machine& machine, const store::MemoryStorage::Image& image) {
  log_agreement_.OnStart(member, machine.applied());
  if (machine.applied()) {
    Report(applied_revision_.OnApplied(member, machine.applied(), machine.revision()));
    CompareState(member, machine);
  }
  const auto local = image.tables.find(store::Table::kLocal);
  if (local == image.tables.end()) {
    if (image.applied) Report("recovery", On(member, image.applied) + " has a keyspace without its bookkeeping");
    return;
  }
  const auto row = local->second.find(store::LocalState::kKey);
  const auto state = row == local->second.end() ? std::nullopt : store::LocalState::Decode(row->second.view());
  if (!state) return Report("recovery", On(member, image.applied) + " has no bookkeeping that decodes");
  if (HashOf(image) + state->dropped_hash == state->hash) return;
  Report("state-hash", On(member, image.applied) + " has rows with another hash than the one they carry");
}

void Monitor::CompareState(ReplicaId member, const coord::Machine& machine) {
  const std::uint64_t hash = machine.StateHash();
  trace_.Mix(hash);
  Report(state_hash_.OnHash(member, machine.applied(), hash));
}

}  // namespace quorate::sim
