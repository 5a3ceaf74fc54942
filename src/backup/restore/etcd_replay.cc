#include "backup/restore/etcd_replay.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "backup/etcd/etcd_requests.h"
#include "backup/etcd/replay_rules.h"
#include "backup/etcd/state.h"
#include "base/codec.h"
#include "base/sha256.h"
#include "base/time_units.h"
#include "coord/session/record.h"
#include "frontend/etcd/common/passwords.h"
#include "store/engine.h"
#include "store/state_hash.h"

namespace quorate::server {
namespace {

using etcd_file::EtcdDirectory;
using etcd_file::EtcdState;
using replica::SnapshotRow;

constexpr std::size_t kSaltBytes = 16;

// The salt is deterministic, so that all members that restore the same log reach the same state.
std::string HashLoggedPassword(const std::string& password, std::uint64_t cluster, std::uint64_t index, int cost) {
  Writer w;
  w.PutBytes("password in etcd's log");
  w.Put64(cluster);
  w.Put64(index);
  Sha256 sha;
  sha.Add(w.str());
  return frontend::etcd::HashPassword(password, cost, sha.Digest().substr(0, kSaltBytes));
}

// Collects etcd's lease checkpoints. No command sets a lease's remaining time, so they are patched into the rows.
class LeaseCheckpoints {
 public:
  void Set(std::int64_t lease, std::int64_t seconds) { remaining_seconds_[lease] = seconds; }
  void Erase(std::int64_t lease) { remaining_seconds_.erase(lease); }

  // Patches the lease rows, and returns the change of the state hash, modulo 2^64.
  std::uint64_t ApplyTo(std::vector<SnapshotRow>* rows) const {
    std::uint64_t hash_delta = 0;
    for (SnapshotRow& row : *rows) {
      if (row.table != static_cast<std::uint8_t>(store::Table::kSession)) continue;
      const auto remaining = remaining_seconds_.find(static_cast<std::int64_t>(Reader(row.key).GetOrdered64()));
      std::optional<coord::SessionRecord> session = coord::DecodeSession(row.value.view());
      if (remaining == remaining_seconds_.end() || !session) continue;
      session->deadline_ns = remaining->second > 0 ? static_cast<std::uint64_t>(remaining->second) * kSecond
                                                   : session->ttl_ms * kMillisecond;
      const Bytes changed(coord::EncodeSession(*session));
      hash_delta += store::RecordHash(store::Table::kSession, row.key, changed.view()) -
                    store::RecordHash(store::Table::kSession, row.key, row.value.view());
      row.value = changed;
    }
    return hash_delta;
  }

 private:
  std::map<std::int64_t, std::int64_t> remaining_seconds_;  // By lease id. Zero means the full TTL.
};

// Applies the log's requests to the state of the database.
class LogReplay {
 public:
  LogReplay(const RestoreOptions& options, const EtcdDirectory& directory, std::shared_ptr<ReplayMachine> machine)
      : options_(options), directory_(directory), machine_(std::move(machine)) {}

  Status LoadDatabase() {
    ASSIGN_OR_RETURN(const std::shared_ptr<EtcdState> state, EtcdState::Open(directory_.database()));
    header_ = state->header();
    committed_revision_ = header_.revision;
    RETURN_IF_ERROR(machine_->Install(header_.meta.last, header_.state_hash,
                                      [&state](const Visit& visit) { return state->Walk(visit); }));
    for (const coord::Alarm& alarm : directory_.alarms()) {  // Replay must refuse the writes that etcd refused.
      coord::Command raise{{}, coord::AlarmRequest{true, alarm}};
      raise.envelope.auth_revision = coord::kServerAuthRevision;
      RETURN_IF_ERROR(etcd_file::ApplyAsEtcd(std::move(raise), *machine_));
    }
    return Status::Ok();
  }

  Status ApplyRequest(std::uint64_t index, std::string_view request) {
    const auto hash = [&](const std::string& password) {
      return HashLoggedPassword(password, directory_.log().cluster(), index, options_.config.bcrypt_cost);
    };
    Result<etcd_file::LoggedRequest> logged = etcd_file::DecodeRequest(request, hash);
    if (!logged.ok()) return CannotReplay(index, logged.status());
    for (const etcd_file::LeaseCheckpoint& lease : logged->leases) {
      if (HasLease(lease.id)) checkpoints_->Set(lease.id, lease.seconds);
    }
    std::optional<coord::Command>& command = logged->command;
    if (!command) return Status::Ok();
    const auto* grant = std::get_if<coord::LeaseGrantRequest>(&command->body);
    if (grant != nullptr && !HasLease(grant->id)) checkpoints_->Erase(grant->id);
    ++applied_count_;
    const Status applied = etcd_file::ApplyAsEtcd(*std::move(command), *machine_);
    if (index <= directory_.committed().index) committed_revision_ = machine_->machine().revision();
    return applied.code() == StatusCode::kUnimplemented ? CannotReplay(index, applied) : applied;
  }

  std::uint64_t applied_count() const { return applied_count_; }

  Result<ReplayedEtcd> Finish() {
    SourceState state;
    state.header = header_;
    state.header.cluster = ClusterId(directory_.log().cluster());
    state.header.meta.last = LogIndex(std::max<std::uint64_t>(1, directory_.end().index));
    state.header.revision = machine_->machine().revision();
    state.header.state_hash = machine_->machine().StateHash();
    state.walk = [machine = machine_, checkpoints = checkpoints_](const Visit& visit) {
      return machine->Walk([&](std::vector<SnapshotRow> rows) {
        checkpoints->ApplyTo(&rows);
        return visit(std::move(rows));
      });
    };
    etcd_file::HistoryDigestBuilder digest(committed_revision_, machine_->machine().compact_revision());
    const Status walked = machine_->Walk([&](std::vector<SnapshotRow> rows) {
      state.header.state_hash += checkpoints_->ApplyTo(&rows);
      for (const SnapshotRow& row : rows) {
        const auto table = static_cast<store::Table>(row.table);
        if (table == store::Table::kValue)
          return Status(StatusCode::kCancelled, "the records have the values' checksums");
        if (table == store::Table::kKv) digest.Add(row.key, row.value.view());
      }
      return Status::Ok();
    });
    if (walked.code() != StatusCode::kCancelled) RETURN_IF_ERROR(walked);
    return ReplayedEtcd{std::move(state), digest.Take(), machine_->machine().alarms(), machine_};
  }

 private:
  Status CannotReplay(std::uint64_t index, const Status& cause) const {
    return {cause.code(), directory_.path() + ": entry " + std::to_string(index) +
                              " of etcd's log cannot be replayed: " + cause.message() +
                              ". Let etcd apply it: start etcd, write or delete a key, and stop etcd with SIGTERM"};
  }

  bool HasLease(std::int64_t id) const { return machine_->machine().Lease(id, false).has_value(); }

  const RestoreOptions& options_;
  const EtcdDirectory& directory_;
  const std::shared_ptr<ReplayMachine> machine_;
  const std::shared_ptr<LeaseCheckpoints> checkpoints_ = std::make_shared<LeaseCheckpoints>();
  replica::SnapshotHeader header_;  // Of the database.
  Revision committed_revision_ = 0;
  std::uint64_t applied_count_ = 0;
};

}  // namespace

Result<ReplayedEtcd> ReplayEtcdDirectory(const EtcdDirectory& directory, const RestoreOptions& options,
                                         const std::string& scratch) {
  etcd_file::EtcdLog& log = directory.log();
  if (!log.torn_location().empty() && options.progress)
    options.progress(log.torn_location() + ": the log's last record was cut off by a crash and is ignored");
  ASSIGN_OR_RETURN(std::unique_ptr<ReplayMachine> machine, ReplayMachine::OpenForEtcd(scratch));
  LogReplay replay(options, directory, std::move(machine));
  RETURN_IF_ERROR(replay.LoadDatabase());
  RETURN_IF_ERROR(log.Read(directory.applied(), std::bind_front(&LogReplay::ApplyRequest, &replay)));
  if (options.progress) {
    options.progress(directory.database() + " ends at entry " + std::to_string(directory.applied()) + "; " +
                     std::to_string(replay.applied_count()) + " later requests were applied from the log");
  }
  return replay.Finish();
}

}  // namespace quorate::server
