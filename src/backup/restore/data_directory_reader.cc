#include "backup/restore/data_directory_reader.h"

#include <algorithm>
#include <deque>
#include <filesystem>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "backup/restore/progress.h"
#include "base/time_units.h"
#include "coord/cluster/history.h"
#include "node/directory/data_archive.h"
#include "node/directory/keyspace.h"
#include "replica/snapshot_directory.h"
#include "spaces/replicas/replica_spec.h"
#include "spaces/standby/promotion.h"
#include "wal/segment_jobs.h"
#include "wal/segments.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kLogReadBytes = 4 << 20;
constexpr std::int64_t kMinuteNs = kMinute;  // Signed, like wall-clock times.

// Returns the leader's wall-clock time stamped on the entry, or 0 if the entry is not a command.
std::int64_t WallOf(const consensus::Entry& entry) {
  if (entry.kind != consensus::EntryKind::kCommand) return 0;
  const Result<coord::Command> command = coord::DecodeCommand(entry.payload);
  return command.ok() ? command->envelope.wall_time_ns : 0;
}

bool StopsBefore(const consensus::Entry& entry, Revision revision, const ReplayLimit& limit) {
  if (limit.revision && revision >= *limit.revision) return true;
  if (limit.wall_ns && WallOf(entry) > *limit.wall_ns) return true;
  return limit.commit && entry.index > limit.commit->index && spaces::MayDecideSqlTransaction(entry);
}

}  // namespace

coord::Space DefaultSpaceRow() {
  coord::Space row;
  row.group = coord::kSystemGroup;
  row.name = coord::kDefaultSpace;
  return row;
}

RebuiltSpace RebuiltSpace::Absent(const coord::Space& row, std::string loss) {
  RebuiltSpace space;
  space.row = row;
  space.report.name = row.name;
  space.report.loss = std::move(loss);
  return space;
}

Status RebuiltSpace::Install(const SourceState& snapshot) {
  header = snapshot.header;
  if (!header.meta.last) return Status::Ok();
  return state->Install(header.meta.last, header.state_hash,
                        [&snapshot](const Visit& visit) { return snapshot.WalkWithProgress("Loading", visit); });
}

void RebuiltSpace::UpdatePosition() {
  const coord::Machine& machine = state->machine();
  header.group = row.group;
  header.meta.last = machine.applied();
  header.revision = machine.revision();
  header.state_hash = machine.StateHash();
  header.feature_level = machine.feature_level();
  header.history = machine.history().id();
  header.created_wall_ns = std::max(header.created_wall_ns, report.last_wall_ns);
  report.last_index = header.meta.last;
  report.revision = header.revision;
  report.term = header.meta.ballot.number;
}

bool RebuiltSpace::IsBetterThan(const RebuiltSpace& other) const {
  return std::tuple(report.loss.empty(), report.term, report.last_index) >
         std::tuple(other.report.loss.empty(), other.report.term, other.report.last_index);
}

Result<std::unique_ptr<DataDirectoryReader>> DataDirectoryReader::Open(const std::string& directory,
                                                                       ReplayStores& stores, bool is_locked) {
  if (std::error_code error; !std::filesystem::is_directory(directory + "/wal", error))
    return Status::NotFound(directory + " is not a member's data directory: there is no directory " + directory +
                            "/wal");
  std::unique_ptr<DataDirectoryReader> reader(new DataDirectoryReader(directory, stores));
  ASSIGN_OR_RETURN(reader->disk_, env::PosixDisk::OpenReadOnly(directory, reader->executor_));
  if (!is_locked) {
    RETURN_IF_ERROR(reader->disk_->Lock("lock"));
    RETURN_IF_ERROR(reader->disk_->Lock("wal/lock"));  // A running server holds it even if "lock" was deleted.
  }
  RETURN_IF_ERROR(reader->OpenLog());
  if (reader->disk_->Exists(kRolledBackMarker))
    reader->lost_end_ = "the other members found that this directory was rolled back to an older copy";
  return reader;
}

Status DataDirectoryReader::OpenLog() {
  const Result<wal::IdentityFile> identity = wal::ReadIdentity(*disk_, "wal");
  if (!identity.ok())
    return {identity.status().code(), identity.status().message() + ". Use another member's directory, or a backup"};
  identity_ = identity->identity;
  Result<std::unique_ptr<wal::ArchiveReader>> log = wal::ArchiveReader::Open(*disk_);
  if (log.status().code() == StatusCode::kDataLoss || log.status().code() == StatusCode::kNotFound) {
    lost_end_ = log.status().message();
    return Status::Ok();
  }
  ASSIGN_OR_RETURN(log_, std::move(log));
  ranges_ = log_->ranges();
  removed_ranges_ = log_->removed_ranges();
  gap_ = log_->gap();
  lost_end_ = log_->damage();
  return Status::Ok();
}

wal::ArchiveRange DataDirectoryReader::RangeOf(GroupId group) const {
  if (ranges_.contains(group)) return ranges_.at(group);
  return removed_ranges_.contains(group) ? removed_ranges_.at(group) : wal::ArchiveRange();
}

std::optional<ReplicaLog> DataDirectoryReader::LogOf(GroupId group) const {
  const wal::ArchiveRange range = RangeOf(group);
  const std::optional<spaces::ReplicaSpec> spec = spaces::DecodeReplicaSpec(range.spec.value_or(Bytes()));
  if (!range.end || (!spec && group != coord::kSystemGroup)) return std::nullopt;

  ReplicaLog log;
  log.protocol = spec ? spec->protocol : identity_.protocol;
  log.replica = spec ? spec->self : identity_.self;
  log.snapshot = range.snapshot;
  log.end = range.end;
  log.hard_state = range.hard_state;
  log.is_whole = ranges_.contains(group) && lost_end_.empty();
  log.read = [this, group](LogIndex first) { return log_->ReadRun(group, first, kLogReadBytes); };
  return log;
}

void DataDirectoryReader::DiscardAfter(GroupId group, LogIndex last_kept) {
  wal::ArchiveRange& range = (ranges_.contains(group) ? ranges_ : removed_ranges_).at(group);
  CHECK(range.snapshot.last <= last_kept && last_kept <= range.end);
  range.end = last_kept;
  range.last = std::min(range.last, last_kept);
  if (range.first <= range.last) return;

  // The range began behind a hole, or had only discarded entries.
  const Result<std::vector<consensus::Entry>> kept = log_->ReadRun(group, last_kept, 1);
  if (!kept.ok() || kept->empty()) range.last = LogIndex();
  range.first = range.last;
}

std::vector<coord::Space> DataDirectoryReader::LoggedSpaces(bool with_removed) const {
  std::map<GroupId, wal::ArchiveRange> ranges = ranges_;
  if (with_removed) ranges.insert(removed_ranges_.begin(), removed_ranges_.end());
  std::vector<coord::Space> rows;
  for (const auto& [group, range] : ranges) {
    const std::optional<spaces::ReplicaSpec> spec = spaces::DecodeReplicaSpec(range.spec.value_or(Bytes()));
    if (!spec) continue;
    coord::Space& row = rows.emplace_back();
    row.group = group;
    row.name = spec->name.substr(0, spec->name.find('.'));  // A space that replaces another begins as NAME.new.
    row.protocol = spec->protocol;
  }
  return rows;
}

Result<std::int64_t> DataDirectoryReader::LastWallNs() {
  std::int64_t latest_ns = 0;
  for (const auto& [group, range] : ranges_) {
    std::int64_t wall_ns = 0;
    for (LogIndex index = range.last; index && index >= range.first && wall_ns == 0; index = index.Prev()) {
      ASSIGN_OR_RETURN(const std::vector<consensus::Entry> entries, log_->ReadRun(group, index, 1));
      wall_ns = WallOf(entries.at(0));
    }
    latest_ns = std::max(latest_ns, wall_ns);
  }
  return latest_ns;
}

// Opening a state does not read its large values. A walk compares all rows with the state hash.
Status DataDirectoryReader::VerifyKeyspace(const std::string& folder, GroupId group) {
  ASSIGN_OR_RETURN(const std::unique_ptr<ReplayMachine> state, stores_.OpenInClone(directory_ + "/" + folder, group));
  // A member applies an entry only after it has synced it. A space that is being restored has no log yet.
  const LogIndex end = RangeOf(group).end;
  const bool has_log = end || group == coord::kSystemGroup;
  if (folder == Keyspace::kDirectory && has_log && state->machine().applied() > end && lost_end_.empty())
    lost_end_ = "the log is older than the keyspace";
  ProgressStep step("Checking the keyspace");
  return state->Walk([&step](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) step.Advance(row.key.size() + row.value.size());
    return Status();
  });
}

Result<std::unique_ptr<ReplayMachine>> DataDirectoryReader::OpenKeyspace(const std::string& folder, GroupId group) {
  std::map<GroupId, Status>& verified = verified_[folder];
  if (verified.empty()) {
    for (const auto& [logged, range] : ranges_) verified[logged] = VerifyKeyspace(folder, logged);
  }
  if (!verified.contains(group)) verified[group] = VerifyKeyspace(folder, group);
  RETURN_IF_ERROR(verified[group]);
  ASSIGN_OR_RETURN(std::unique_ptr<ReplayMachine> state, stores_.OpenInClone(directory_ + "/" + folder, group));
  if (std::ranges::all_of(verified, [](const auto& result) { return result.second.ok(); })) return state;
  // A RocksDB with a damaged file may refuse writes, so the intact spaces move to another one.
  ASSIGN_OR_RETURN(std::unique_ptr<ReplayMachine> copy, stores_.OpenEmpty(group));
  if (!state->machine().applied()) return copy;
  RETURN_IF_ERROR(copy->Install(state->machine().applied(), state->machine().StateHash(),
                                [&state](const Visit& visit) { return state->Walk(visit); }));
  return copy;
}

std::optional<std::string> DataDirectoryReader::WhyQuarantined(const std::string& folder,
                                                               const coord::Space& row) const {
  ReplicaId replica =
      row.group == coord::kSystemGroup ? identity_.self : coord::ReplicaOnNode(identity_.self, row.placed());
  if (const auto spec = spaces::DecodeReplicaSpec(RangeOf(row.group).spec.value_or(Bytes()))) replica = spec->self;
  return Keyspace(*disk_).WhyDiverged(row.group, replica, folder);
}

Result<RebuiltSpace> DataDirectoryReader::LoadFromKeyspace(const std::string& folder, const coord::Space& row,
                                                           const ReplayLimit& limit) {
  RebuiltSpace space = RebuiltSpace::Absent(row, "nothing of it can be read");
  if (!disk_->Exists(folder)) return space;
  Result<std::unique_ptr<ReplayMachine>> state = OpenKeyspace(folder, row.group);
  if (state.status().code() == StatusCode::kDataLoss) {
    space.report.keyspace_damage = state.status().message();
    return space;
  }
  ASSIGN_OR_RETURN(space.state, std::move(state));
  RETURN_IF_ERROR(Replay(limit, &space));
  if (const std::optional<std::string> reason = WhyQuarantined(folder, row)) {
    space.report.quarantined = true;
    absl::StrAppend(&space.report.loss, space.report.loss.empty() ? "" : "; ", "the replica was quarantined (", *reason,
                    ")");
  }
  return space;
}

Result<RebuiltSpace> DataDirectoryReader::LoadLatest(const coord::Space& row, std::optional<KnownCommit> commit) {
  const bool is_expected = row.group == coord::kSystemGroup || coord::ReplicaOnNode(identity_.self, row.voters);
  const bool is_logged = ranges_.contains(row.group) && ranges_.at(row.group).end;
  const bool may_be_hidden = !lost_end_.empty() && (is_expected || coord::ReplicaOnNode(identity_.self, row.placed()));
  if (!is_logged && !may_be_hidden)
    return RebuiltSpace::Absent(row, is_expected ? "the member's replica is empty" : "");
  const ReplayLimit limit{.commit = commit};
  ASSIGN_OR_RETURN(RebuiltSpace best, LoadFromKeyspace(Keyspace::kDirectory, row, limit));
  // If the replica was quarantined, nothing proves which state is right, so an operator must decide.
  if (best.report.loss.empty() || best.report.quarantined) return best;
  const std::string keyspace_damage = best.report.keyspace_damage;
  if (best.state == nullptr) {
    ASSIGN_OR_RETURN(best, LoadEarlier(row, nullptr, limit));
  }
  for (const std::string& folder : Keyspace(*disk_).DamagedFolders()) {
    if (best.report.loss.empty()) break;
    ASSIGN_OR_RETURN(RebuiltSpace older, LoadFromKeyspace(folder, row, limit));
    if (older.IsBetterThan(best)) best = std::move(older);
  }
  best.report.keyspace_damage = keyspace_damage;
  return best;
}

Result<RebuiltSpace> DataDirectoryReader::LoadEarlier(const coord::Space& row, const SourceState* backup,
                                                      const ReplayLimit& limit) {
  RebuiltSpace space = RebuiltSpace::Absent(row, {});
  ASSIGN_OR_RETURN(space.state, stores_.OpenEmpty(row.group));
  if (backup != nullptr) RETURN_IF_ERROR(space.Install(*backup));
  RETURN_IF_ERROR(Replay(limit, &space));
  if (backup != nullptr && Contradicts(backup->header))
    space.report.loss =
        "the backup and the log seem to be of different clusters with the same id, or a clock was wrong";
  space.report.quarantined = WhyQuarantined(Keyspace::kDirectory, row).has_value();  // That does not affect the log.
  return space;
}

// A cluster that is started again on empty disks gets the same id, and uses the same indexes for other entries.
bool DataDirectoryReader::Contradicts(const replica::SnapshotHeader& backup) {
  constexpr std::int64_t kClockSkewNs = kSecond;
  const LogIndex index = std::min(backup.meta.last, RangeOf(backup.group).last);
  if (!index || backup.created_wall_ns == 0) return false;
  const Result<std::vector<consensus::Entry>> entries = log_->ReadRun(backup.group, index, 1);
  return entries.ok() && !entries->empty() && WallOf(entries->front()) - kClockSkewNs > backup.created_wall_ns;
}

// As a normal start does, installs one of the member's snapshots if the log begins after the state.
Status DataDirectoryReader::InstallSnapshotIfNeeded(const ReplayLimit& limit, RebuiltSpace* space) {
  const wal::ArchiveRange range = RangeOf(space->row.group);
  const LogIndex needed = range.first ? std::min(range.first.Prev(), range.snapshot.last) : range.snapshot.last;
  if (space->state->machine().applied() >= needed) return Status::Ok();
  for (const std::uint64_t id : replica::ListSnapshots(*disk_, space->row.group)) {
    const Result<SourceState> file =
        FromPart(directory_ + "/" + replica::SnapshotPath(id, space->row.group), WholeFile(), {});
    if (!file.ok()) continue;
    const replica::SnapshotHeader& header = file->header;
    const bool past_limit = header.revision > limit.revision.value_or(INT64_MAX) ||
                            header.created_wall_ns > limit.wall_ns.value_or(INT64_MAX);
    if (past_limit || header.meta.last <= space->state->machine().applied()) continue;
    RETURN_IF_ERROR(space->Install(*file));
    if (header.meta.last >= needed) break;
  }
  return Status::Ok();
}

// Returns true if it has applied entries from before a gap. Entries that the state has are read too, for their times.
Result<bool> DataDirectoryReader::ApplyLog(const ReplayLimit& limit, RebuiltSpace* space) {
  const GroupId group = space->row.group;
  const coord::Machine& machine = space->state->machine();
  RebuiltSpaceReport& report = space->report;
  ProgressStep step("Replaying the log of space " + report.name);
  std::deque<std::int64_t> last_minute_ns;
  bool crossed_gap = false;
  LogIndex next = machine.applied().Next();
  if (const LogIndex first = RangeOf(group).first) next = std::min(next, first);
  const LogIndex end = RangeOf(group).end;
  while (log_ != nullptr) {
    ASSIGN_OR_RETURN(std::vector<consensus::Entry> entries, log_->ReadRun(group, next, kLogReadBytes));
    const bool before_gap = entries.empty() && next <= end;
    if (before_gap) {
      ASSIGN_OR_RETURN(entries, log_->ReadBeforeGap(group, next, kLogReadBytes));
    }
    std::erase_if(entries, [end](const consensus::Entry& entry) { return entry.index > end; });  // See DiscardAfter.
    if (entries.empty()) break;
    for (const consensus::Entry& entry : entries) {
      if (entry.index > machine.applied()) {
        space->reached_limit = StopsBefore(entry, machine.revision(), limit);
        if (space->reached_limit) return crossed_gap;
        RETURN_IF_ERROR(space->state->Apply(entry));
        crossed_gap = crossed_gap || before_gap;
      }
      step.Advance(entry.payload.size());
      if (entry.index == machine.applied()) space->header.meta.ballot = entry.ballot;
      const std::int64_t wall_ns = WallOf(entry);
      if (wall_ns <= 0) continue;
      if (report.first_wall_ns == 0) report.first_wall_ns = wall_ns;
      report.last_wall_ns = wall_ns;
      last_minute_ns.push_back(wall_ns);
      while (last_minute_ns.front() < wall_ns - kMinuteNs) last_minute_ns.pop_front();
      report.writes_in_last_minute = last_minute_ns.size();
    }
    next = entries.back().index.Next();
  }
  space->reached_limit = limit.revision && machine.revision() >= *limit.revision;
  return crossed_gap;
}

Status DataDirectoryReader::Replay(const ReplayLimit& limit, RebuiltSpace* space) {
  const wal::ArchiveRange range = RangeOf(space->row.group);
  RETURN_IF_ERROR(InstallSnapshotIfNeeded(limit, space));
  const LogIndex base = space->state->machine().applied();
  if (!space->header.meta.last && base) space->header.meta.ballot = range.snapshot.ballot;
  space->header.cluster = identity_.cluster;
  space->base_revision = space->state->machine().revision();
  ASSIGN_OR_RETURN(const bool crossed_gap, ApplyLog(limit, space));
  space->UpdatePosition();
  RebuiltSpaceReport& report = space->report;
  report.entries_left_out = std::max(range.end, report.last_index).value - report.last_index.value;
  if (report.entries_left_out != 0 && !space->reached_limit) report.hole = report.last_index.Next();
  const bool base_suffices = limit.commit && limit.commit->is_current && base >= limit.commit->index;
  report.loss = base_suffices ? "" : DescribeLoss(*space, limit, crossed_gap);
  if (!report.last_index && !space->reached_limit) space->state.reset();
  return Status::Ok();
}

std::string DataDirectoryReader::DescribeLoss(const RebuiltSpace& space, const ReplayLimit& limit,
                                              bool crossed_gap) const {
  const RebuiltSpaceReport& report = space.report;
  if (report.hole)
    return absl::StrCat("entry ", report.hole.value, " is missing from the log", gap_.empty() ? "" : " (" + gap_ + ")");
  if (crossed_gap) return "a damaged part of the log may have replaced some of its entries (" + gap_ + ")";
  if (space.reached_limit && !limit.commit) return {};
  if (!lost_end_.empty()) return "its last writes may be missing (" + lost_end_ + ")";
  if (!ranges_.contains(space.row.group)) return directory_ + " has no replica of it, so its later writes are missing";
  if (!limit.commit) return report.last_index ? "" : "the member's replica is empty";
  if (report.last_index < limit.commit->index) return absl::StrCat("it had reached entry ", limit.commit->index.value);
  if (space.reached_limit && !limit.commit->is_current)
    return "the next entry decides a SQL transaction, and since its restart the node does not know if that was "
           "committed";
  return {};
}

}  // namespace quorate::server
