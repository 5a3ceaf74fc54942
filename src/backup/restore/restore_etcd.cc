#include "backup/restore/restore_etcd.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "backup/etcd/etcd_directory.h"
#include "backup/etcd/etcd_requests.h"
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
  bool empty() const { return remaining_seconds_.empty(); }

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

// Applies the log's requests to the state of the database. The state machine is opened only when a request needs it. If
// none does, the database's state is used directly.
class LogReplay {
 public:
  LogReplay(const RestoreOptions& options, std::shared_ptr<const EtcdDirectory> directory,
            std::shared_ptr<EtcdState> state, std::string scratch)
      : options_(options), directory_(std::move(directory)), state_(std::move(state)), scratch_(std::move(scratch)) {}

  Status ApplyRequest(std::uint64_t index, std::uint64_t cluster, std::string_view request) {
    const auto hash = [&](const std::string& password) {
      return HashLoggedPassword(password, cluster, index, options_.config.bcrypt_cost);
    };
    Result<etcd_file::LoggedRequest> logged = etcd_file::DecodeRequest(request, hash);
    if (!logged.ok()) {
      return Status(logged.status().code(), "entry " + std::to_string(index) + ": " + logged.status().message());
    }
    if (!logged->command && logged->leases.empty()) return Status::Ok();
    if (machine_ == nullptr) RETURN_IF_ERROR(OpenMachine());
    for (const etcd_file::LeaseCheckpoint& lease : logged->leases) {
      if (HasLease(lease.id)) checkpoints_->Set(lease.id, lease.seconds);
    }
    if (!logged->command) return Status::Ok();
    const auto* grant = std::get_if<coord::LeaseGrantRequest>(&logged->command->body);
    if (grant != nullptr && !HasLease(grant->id)) checkpoints_->Erase(grant->id);
    ++applied_count_;
    return Apply(*logged->command);
  }

  std::uint64_t applied_count() const { return applied_count_; }

  Result<SourceState> BuildState() {
    SourceState old;
    old.header = state_->header();
    if (machine_ == nullptr) {
      old.walk = [state = state_, locked = directory_](const Visit& visit) { return state->Walk(visit); };
      return old;
    }
    old.header.revision = machine_->machine().revision();
    old.header.state_hash = machine_->machine().StateHash();
    old.walk = [machine = machine_, checkpoints = checkpoints_](const Visit& visit) {
      return machine->Walk([&](std::vector<SnapshotRow> rows) {
        checkpoints->ApplyTo(&rows);
        return visit(std::move(rows));
      });
    };
    if (checkpoints_->empty()) return old;
    RETURN_IF_ERROR(machine_->Walk([&](std::vector<SnapshotRow> rows) {
      old.header.state_hash += checkpoints_->ApplyTo(&rows);
      return Status::Ok();
    }));
    return old;
  }

 private:
  Status OpenMachine() {
    ASSIGN_OR_RETURN(machine_, ReplayMachine::Open(scratch_));
    last_index_ = state_->header().meta.last;
    RETURN_IF_ERROR(machine_->Install(last_index_, state_->header().state_hash,
                                      [this](const Visit& visit) { return state_->Walk(visit); }));
    for (const coord::Alarm& alarm : directory_->alarms()) {  // Replay must refuse the writes that etcd refused.
      coord::Command raise{{}, coord::AlarmRequest{true, alarm}};
      raise.envelope.auth_revision = coord::kServerAuthRevision;
      RETURN_IF_ERROR(Apply(raise));
    }
    return Status::Ok();
  }

  // Entries are renumbered, because requests that change nothing are skipped.
  Status Apply(const coord::Command& command) {
    last_index_ = last_index_.Next();
    consensus::Entry entry;
    entry.index = last_index_;
    entry.kind = consensus::EntryKind::kCommand;
    entry.payload = Bytes(coord::EncodeCommand(command));
    return machine_->Apply(entry);
  }

  bool HasLease(std::int64_t id) const { return machine_->machine().Lease(id, false).has_value(); }

  const RestoreOptions& options_;
  const std::shared_ptr<const EtcdDirectory> directory_;
  const std::shared_ptr<EtcdState> state_;
  const std::string scratch_;
  std::shared_ptr<ReplayMachine> machine_;
  const std::shared_ptr<LeaseCheckpoints> checkpoints_ = std::make_shared<LeaseCheckpoints>();
  LogIndex last_index_;
  std::uint64_t applied_count_ = 0;
};

using Directories = std::vector<std::shared_ptr<EtcdDirectory>>;

std::string DescribeLogEnd(const EtcdDirectory& directory) {
  const etcd_file::LogEnd end = directory.end();
  return directory.path() + " ends with entry " + std::to_string(end.index) + " of term " + std::to_string(end.term);
}

Result<Directories> OpenDirectories(const RestoreOptions& options) {
  Directories directories;
  for (std::size_t i = 0; i < options.etcd_directories.size(); ++i) {
    const std::string log = i < options.etcd_wal_directories.size() ? options.etcd_wal_directories[i] : std::string();
    ASSIGN_OR_RETURN(std::unique_ptr<EtcdDirectory> directory, EtcdDirectory::Open(options.etcd_directories[i], log));
    directories.push_back(std::move(directory));
    if (directories.back()->log().cluster() != directories.front()->log().cluster()) {
      return Status::FailedPrecondition(directories.front()->path() + " and " + directories.back()->path() +
                                        " belong to different clusters");
    }
  }
  return directories;
}

void ReportProgress(const RestoreOptions& options, const std::string& line) {
  if (options.progress) options.progress(line);
}

// Every acknowledged write is on a majority of the voters, so any majority of their directories contains it.
bool CheckMajority(const Directories& directories, const EtcdDirectory& chosen, const RestoreOptions& options) {
  if (!chosen.membership().ok() || chosen.membership()->members.empty()) return false;
  std::set<ReplicaId> owners;
  for (const auto& directory : directories) owners.emplace(directory->log().member());
  if (chosen.membership()->IsQuorum(owners)) return true;
  ReportProgress(options, "warning: this etcd has " + std::to_string(chosen.membership()->Voters().size()) +
                              " members; the last writes may be missing from " + std::to_string(directories.size()) +
                              " of their directories. Pass the directories of a majority if you can");
  return false;
}

void WarnAboutFewerMembers(const EtcdDirectory& chosen, const RestoreOptions& options) {
  const std::size_t voters = chosen.membership().ok() ? chosen.membership()->Voters().size() : 0;
  if (voters <= options.config.members.size()) return;
  ReportProgress(options, "\nWARNING: THE NEW CLUSTER HAS FEWER MEMBERS THAN THE OLD ONE\n  " + chosen.path() +
                              " belongs to an etcd cluster of " + std::to_string(voters) +
                              " voters, and the new one has " + std::to_string(options.config.members.size()) +
                              ".\n  If the other etcd members still run, there will be two clusters that both accept "
                              "writes.\n  Stop them permanently before you start the new cluster. To keep them, switch "
                              "in place\n  instead: see docs/guide/from-etcd.md. The old members are:\n    " +
                              etcd_file::FormatVoters(*chosen.membership()) + "\n");
}

}  // namespace

Result<SourceState> ReadEtcdState(const RestoreOptions& options, const std::string& scratch) {
  ASSIGN_OR_RETURN(const Directories directories, OpenDirectories(options));
  const auto& chosen = *std::max_element(directories.begin(), directories.end(),
                                         [](const auto& a, const auto& b) { return a->end() < b->end(); });
  if (directories.size() > 1) {
    for (const auto& directory : directories) ReportProgress(options, DescribeLogEnd(*directory));
    ReportProgress(options, chosen->path() + " is used, because its log is the most up to date");
  }
  const bool has_majority = CheckMajority(directories, *chosen, options);
  Result<SourceState> old = ReadEtcdDirectory(chosen, options, scratch);
  if (!old.ok()) return old.status();
  old->is_complete = has_majority;
  WarnAboutFewerMembers(*chosen, options);
  return old;
}

Result<SourceState> ReadEtcdDirectory(const std::shared_ptr<EtcdDirectory>& directory, const RestoreOptions& options,
                                      const std::string& scratch) {
  etcd_file::EtcdLog& log = directory->log();
  if (!log.torn_location().empty())
    ReportProgress(options, log.torn_location() + ": the log's last record was cut off by a crash and is ignored");
  ASSIGN_OR_RETURN(std::shared_ptr<EtcdState> state, EtcdState::Open(directory->database()));
  LogReplay replay(options, directory, state, scratch);
  RETURN_IF_ERROR(log.Read(directory->applied(), [&](std::uint64_t index, std::string_view request) {
    return replay.ApplyRequest(index, log.cluster(), request);
  }));
  Result<SourceState> old = replay.BuildState();
  if (!old.ok()) return old.status();
  old->header.cluster = ClusterId(log.cluster());
  old->header.meta.last = LogIndex(std::max<std::uint64_t>(1, directory->end().index));
  ReportProgress(options, directory->database() + " ends at entry " + std::to_string(directory->applied()) + "; " +
                              std::to_string(replay.applied_count()) + " later requests were applied from the log");
  return old;
}

}  // namespace quorate::server
