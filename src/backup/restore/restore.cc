#include "backup/restore/restore.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "backup/etcd/etcd_database_lock.h"
#include "backup/etcd/etcd_missing_writes.h"
#include "backup/etcd/state.h"
#include "backup/restore/content_counts.h"
#include "backup/restore/directory_set.h"
#include "backup/restore/keyspace_handover.h"
#include "backup/restore/point_in_time.h"
#include "backup/restore/progress.h"
#include "backup/restore/replay_machine.h"
#include "backup/restore/restore_etcd.h"
#include "backup/restore/restore_source.h"
#include "backup/restore/restore_spaces.h"
#include "backup/restore/scratch_directory.h"
#include "base/codec.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/reason.h"
#include "base/sha256.h"
#include "coord/consul/restore.h"
#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "host/lock_placeholders.h"
#include "host/restore_rows.h"
#include "host/revision_bump.h"
#include "host/snapshot_check.h"
#include "lifecycle/lineage.h"
#include "node/directory/data_directory.h"
#include "node/directory/keyspace.h"
#include "replica/snapshot_directory.h"
#include "replica/snapshot_file.h"
#include "spaces/replicas/replica_spec.h"
#include "wal/archive.h"

namespace quorate::server {
namespace {

namespace fs = std::filesystem;
using replica::SnapshotHeader;
using replica::SnapshotReader;
using replica::SnapshotRow;

constexpr GroupId kGroup{1};
constexpr std::size_t kReadBytes = 1 << 20;

std::uint64_t SizeOfRows(const std::vector<SnapshotRow>& rows) {
  std::uint64_t bytes = 0;
  for (const SnapshotRow& row : rows) bytes += row.key.size() + row.value.size();
  return bytes;
}

// Returns true if all rows after these are etcd's records and values, which a restore copies unchanged.
bool ReachesEtcdRecords(const std::vector<SnapshotRow>& rows) {
  return !rows.empty() && rows.back().table >= static_cast<std::uint8_t>(store::Table::kKv);
}

Status EndWalk() {
  return {StatusCode::kCancelled, "the remaining rows are not needed", Reason::kEndOfWalk};
}

Status IgnoreEndWalk(const Status& walked) {
  return walked.reason() == Reason::kEndOfWalk ? Status() : walked;
}

// A snapshot file, read from its beginning as often as it is wanted.
class FileRows {
 public:
  FileRows(std::string path, SpaceFilePart part) : path_(std::move(path)), part_(std::move(part)) {}

  // Ok: the whole file was right.
  Status Walk(const Visit& visit) {
    std::ifstream input(path_, std::ios::binary);
    if (!input) return Status::NotFound(path_ + ": cannot be opened");
    reader_.emplace(
        replica::SnapshotExpectation{.content = host::MakeStateHashCheck, .verify_digest = digest_.empty()});
    if (part_.offset != 0) input.seekg(static_cast<std::streamoff>(part_.offset));
    std::string piece(std::min(kReadBytes, part_.snapshot_bytes), '\0');
    for (;;) {
      input.read(piece.data(),
                 static_cast<std::streamsize>(std::min(piece.size(), part_.snapshot_bytes - reader_->offset())));
      const auto length = static_cast<std::size_t>(input.gcount());
      if (length == 0) return Named(Finish());
      RETURN_IF_ERROR(Named(reader_->Add(std::string_view(piece).substr(0, length))));
      if (!header_) header_ = reader_->header();
      if (reader_->header() && reader_->header() != header_) return Named(ChangedMeanwhile());
      std::vector<SnapshotRow> rows = reader_->TakeRows();
      if (!rows.empty()) RETURN_IF_ERROR(visit(std::move(rows)));
    }
  }
  const SnapshotHeader& header() const { return header_.value(); }

 private:
  static Status ChangedMeanwhile() { return Status::DataLoss("the file has changed while it was read"); }

  Status Finish() {
    RETURN_IF_ERROR(reader_->Finish());
    if (digest_.empty()) digest_ = reader_->digest();
    return digest_ == reader_->digest() ? Status() : ChangedMeanwhile();
  }

  Status Named(const Status& status) const {
    return status.ok() ? status
                       : Status(status.code(),
                                path_ + (part_.space ? ", space " + part_.name() : "") + ": " + status.message());
  }

  const std::string path_;
  const SpaceFilePart part_;
  std::optional<SnapshotReader> reader_;
  std::optional<SnapshotHeader> header_;
  std::string digest_;  // Set once it is verified. Later walks rely on the checksums and on the state hash.
};

// The same for all members that restore the same: a part of the new token, so that ids of members and cluster are new.
std::string NewToken(const RestoreOptions& options, const SourceState& old, Revision bump) {
  Writer w;
  w.PutBytes("quorate restore");
  w.PutVarint(coord::kFeatureLevelMax);  // Another version may write other rows.
  w.PutId(old.header.cluster);
  w.PutId(old.header.meta.last);
  w.Put64(old.header.state_hash);
  w.PutVarint(static_cast<std::uint64_t>(bump));
  // Two backups may differ in their other spaces alone, or in the time that the mark records.
  if (!old.spaces.empty() || old.mark) w.PutSigned(old.header.created_wall_ns);
  if (old.spaces_hash != 0) w.Put64(old.spaces_hash);
  Sha256 sha;
  sha.Add(w.str());
  return RestoredToken(options.config.token, HexBytes(sha.Digest()).substr(0, 16));
}

Status CheckBump(Revision revision, Revision bump) {
  if (bump >= 0 && revision <= replica::kRestoredRevisionMax - bump) return Status::Ok();
  return Status::InvalidArgument("--bump-revision: the revision would be out of range");
}

// Reads the small tables, gives `header` the new revision and state hash, and returns what transforms the rows.
Result<host::RestoreRows> PrepareRows(const SourceState& old, Revision bump, const std::vector<SnapshotRow>& spaces,
                                      SnapshotHeader* header) {
  RETURN_IF_ERROR(CheckBump(old.header.revision, bump));
  header->revision += bump;
  header->history = 0;
  std::vector<SnapshotRow> added = old.member_rows;
  added.insert(added.end(), spaces.begin(), spaces.end());
  if (old.mark) {
    added.push_back({static_cast<std::uint8_t>(store::Table::kMeta), std::string(coord::History::kMarkKey),
                     Bytes(coord::History::EncodeMark(*old.mark))});
  }
  host::RestoreRows counting(header->revision, bump != 0, added, old.adjust_row);
  host::LockPlaceholders placeholders;
  RETURN_IF_ERROR(IgnoreEndWalk(old.WalkWithProgress("Preparing", [&](std::vector<SnapshotRow> some) {
    placeholders.Read(some);
    return ReachesEtcdRecords(counting.Pass(std::move(some))) ? EndWalk() : Status();
  })));
  counting.End();
  if (bump == 0 && counting.has_locks()) {
    return Status::FailedPrecondition(
        "this state has locks, and with --bump-revision 0 their fencing tokens would be given out a second time: raise "
        "the revision by more than the cluster has made since, for instance --bump-revision " +
        std::to_string(kDefaultBump));
  }

  if (old.ended_holders) placeholders = *old.ended_holders;
  const std::vector<SnapshotRow> placeholder_rows = placeholders.MakeRows(header->revision, old.start_delay_ns);
  added.insert(added.end(), placeholder_rows.begin(), placeholder_rows.end());
  header->state_hash += counting.hash_change() + host::HashOfRows(placeholder_rows);
  return host::RestoreRows(header->revision, bump != 0, added, old.adjust_row);
}

Status TakeKeyspace(const std::string& part, SnapshotHeader header, const SourceState& old, Revision bump,
                    const std::vector<SnapshotRow>& spaces) {
  ASSIGN_OR_RETURN(host::RestoreRows rows, PrepareRows(old, bump, spaces, &header));
  std::vector<SnapshotRow> small_rows;
  const auto keep_small = [&small_rows](std::vector<SnapshotRow> some) {
    for (SnapshotRow& row : some) {
      if (row.table >= static_cast<std::uint8_t>(store::Table::kKv)) return EndWalk();
      small_rows.push_back(std::move(row));
    }
    return Status();
  };
  RETURN_IF_ERROR(
      IgnoreEndWalk(old.walk([&](std::vector<SnapshotRow> some) { return keep_small(rows.Pass(std::move(some))); })));
  RETURN_IF_ERROR(keep_small(rows.End()));

  return HandOverKeyspace(*old.expendable_machine, header, small_rows, part + "/" + Keyspace::kDirectory);
}

Status WriteFile(env::PosixDisk& disk, const SnapshotHeader& header, const SourceState& old, Revision bump,
                 const std::vector<SnapshotRow>& spaces, RestoreReport* report) {
  Result<std::unique_ptr<env::File>> file = disk.CreateBulk(replica::SnapshotPath(header.meta.id, header.group));
  if (!file.ok()) return file.status();
  ContentCounts contents;
  SourceState counted = old;
  counted.walk = [&](const Visit& visit) {
    contents = {};  // The rows are walked more than once.
    return old.walk([&](std::vector<SnapshotRow> some) {
      contents.Add(some);
      return visit(std::move(some));
    });
  };
  std::uint64_t at = 0;
  const Result<std::uint64_t> rows = WriteRestored(counted, header, bump, spaces, [&](std::string_view bytes) {
    return (*file)->Write(std::exchange(at, at + bytes.size()), bytes);
  });
  if (!rows.ok()) return rows.status();
  report->rows += *rows;
  report->bytes += at;
  report->lock_holders += old.ended_holders ? old.ended_holders->holder_count() : contents.locks;
  return (*file)->Sync();
}

// Those that are placed on this member.
Status WriteSpaces(env::PosixDisk& disk, const SourceState& old, const std::vector<coord::Space>& spaces,
                   RestoreOptions options, wal::RestoredLog* log, RestoreReport* report) {
  // A recovery that has made the revision of `default` long has done the same to all spaces.
  options.member_revision = std::max(options.member_revision, old.header.revision);
  for (std::size_t i = 0; i < spaces.size(); ++i) {
    const coord::Space& space = spaces[i];
    report->spaces.push_back(space.name);
    const ReplicaId copy = coord::ReplicaOnNode(log->identity.self, space.desired);
    if (!copy) continue;
    Result<SourceState> state = old.spaces[i].open();
    if (!state.ok()) return state.status();
    ASSIGN_OR_RETURN(const Revision bump, PrepareBump(options, &*state));
    SnapshotHeader header = state->header;
    header.cluster = ClusterId(space.group.value);
    header.group = space.group;
    header.meta.last = std::max(header.meta.last, LogIndex(1));
    header.meta.members = {space.initial_voters, {}, {}};
    header.meta.id = replica::MakeSnapshotId(header.cluster, ReplicaId(), Incarnation(), 1);
    RETURN_IF_ERROR(WriteFile(disk, header, *state, bump, {}, report));
    log->begun.push_back({space.group, spaces::EncodeReplicaSpec(spaces::MakeReplicaSpec(space, copy)), header.meta});
  }
  std::ranges::sort(report->spaces);
  return Status::Ok();
}

SnapshotHeader NewHeader(const SourceState& old, const ServeConfig& config) {
  SnapshotHeader header = old.header;
  header.cluster = config.cluster;
  header.group = kGroup;
  header.meta.members = {};
  for (const Member& member : config.members) {
    const bool votes = std::ranges::find(config.initial_voters, member.id) != config.initial_voters.end();
    (votes ? header.meta.members.voters : header.meta.members.learners).push_back(member.id);
  }
  header.meta.id = replica::MakeSnapshotId(header.cluster, ReplicaId(), Incarnation(), 1);
  return header;
}

Status WriteClusterFile(env::PosixDisk& disk, const ServeConfig& config) {
  env::OsRandom random;
  ClusterFile cluster;
  cluster.token = config.token;
  cluster.members = config.members;
  cluster.directory = random.Next() | 1;
  cluster.log_exists = true;
  cluster.cluster = config.cluster;
  cluster.self = config.self;
  cluster.initial_voters = config.initial_voters;
  Result<std::unique_ptr<env::File>> file = disk.Create("cluster");
  if (!file.ok()) return file.status();
  RETURN_IF_ERROR((*file)->Write(0, EncodeClusterFile(cluster)));
  RETURN_IF_ERROR((*file)->Sync());
  return disk.SyncDirectory("");
}

// Everything below the directory that gets its name at the end.
Status Fill(const std::string& part, SourceState old, const RestoreOptions& options, ServeConfig config,
            RestoreReport* report) {
  WarnAboutBump(options, old);
  ASSIGN_OR_RETURN(const Revision bump, PrepareBump(options, &old));
  if (!options.keeps_identity) {
    config.token = NewToken(options, old, bump);
    for (Member& member : config.members) member.id = MakeReplicaId(member.name, member.peer, config.token);
    std::ranges::sort(config.members, {}, &Member::id);
    SetIdentities(&config);
  }
  const SnapshotHeader header = NewHeader(old, config);
  const Result<SourceSpaceTable> former = ReadSpaceTable(old);
  if (!former.ok()) return former.status();
  report->spaces_left_out = former->missing_spaces;
  for (const coord::ListedKey& key : former->policy.listed_keys) {
    if (key.kind <= coord::ListedKey::Kind::kZooKeeperClient) report->listed_clients.push_back(key.name);
    if (key.kind == coord::ListedKey::Kind::kCa) report->ca_fingerprint = key.fingerprint;
  }
  const std::vector<coord::Space> spaces = PlaceRestoredSpaces(old, former->policy, config);

  env::AsioExecutor executor;
  Result<std::unique_ptr<env::PosixDisk>> opened = env::PosixDisk::Open(part, executor);
  if (!opened.ok()) return opened.status();
  env::PosixDisk& disk = **opened;
  RETURN_IF_ERROR(replica::PrepareSnapshotDirectory(disk));
  const std::vector<SnapshotRow> space_rows = MakeSpaceTableRows(spaces, former->policy);
  if (old.expendable_machine != nullptr) {
    RETURN_IF_ERROR(TakeKeyspace(part, header, old, bump, space_rows));
  } else {
    RETURN_IF_ERROR(WriteFile(disk, header, old, bump, space_rows, report));
  }
  wal::RestoredLog log;
  log.identity = {header.cluster, config.self, config.protocol};
  log.group = kGroup;
  log.meta = header.meta;
  RETURN_IF_ERROR(WriteSpaces(disk, old, spaces, options, &log, report));
  RETURN_IF_ERROR(disk.SyncDirectory(replica::kSnapshotDirectory));
  RETURN_IF_ERROR(wal::CreateRestored(disk, log));
  RETURN_IF_ERROR(WriteClusterFile(disk, config));
  report->cluster = header.cluster;
  report->member = config.self;
  report->last = header.meta.last;
  report->raises_at_start = old.mark.has_value();
  report->old_revision = old.header.revision;
  report->revision = header.revision + bump;
  return Status::Ok();
}

std::string WithoutSlash(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

Result<SourceState> FromParts(const std::string& path, const std::vector<SpaceFilePart>& parts,
                              const std::string& scratch, FileCheck check) {
  Result<SourceState> old = FromPart(path, parts.front(), scratch, check);
  for (std::size_t i = 1; old.ok() && i < parts.size(); ++i) {
    old->spaces.push_back({*parts[i].space, [path, part = parts[i], scratch, check] {
                             return FromPart(path, part, scratch + "-space", check);
                           }});
  }
  return old;
}

Status CheckTarget(const std::string& directory) {
  std::error_code error;
  if (!fs::exists(directory, error)) return Status::Ok();
  if (fs::is_directory(directory, error) && fs::is_empty(directory, error) && !error) return Status::Ok();
  return Status::FailedPrecondition("the data directory " + directory +
                                    " exists already: nothing was touched. Move it away, or name another --data-dir");
}

Status MoveInPlace(const std::string& part, const std::string& directory) {
  std::error_code error;
  fs::rename(part, directory, error);
  if (error) return Status::Internal("cannot rename " + part + " to " + directory + ": " + error.message());
  const fs::path parent = fs::absolute(directory, error).parent_path();
  env::AsioExecutor executor;
  const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(parent.string(), executor);
  return disk.ok() ? (*disk)->SyncDirectory("") : disk.status();
}

Result<SourceState> ReadSource(const RestoreOptions& options, const std::string& scratch, Rebuild* rebuild) {
  if (!options.etcd_directories.empty()) return ReadEtcdState(options, scratch);
  if (options.from_data_dirs.empty()) {
    ASSIGN_OR_RETURN(const std::vector<SpaceFilePart> parts, ReadSpaceFileParts(options.file));
    if (parts.empty() || !parts.back().inconsistent) return FromFile(options, FileCheck::kDuringWalk);
    RETURN_IF_ERROR(rebuild->LoadInconsistentBackup(options.file, parts));
  } else if (options.latest_of_cluster) {
    RETURN_IF_ERROR(LoadDirectorySet(options, rebuild));
  } else {
    RETURN_IF_ERROR(LoadPointInTime(options, std::string(coord::kDefaultSpace), rebuild));
  }
  return rebuild->ClusterState(options.accept_loss);
}

// Returns the revision that the default bump must exceed. The clock accounts for a member's revision unless it is long.
Revision HighestKnownRevision(const RestoreOptions& options, const SourceState& state, Revision replaced_revision) {
  const Revision of_member = options.member_revision >= host::kLongRevisionMin ? options.member_revision : 0;
  return std::max({state.header.revision, replaced_revision, of_member});
}

// Returns true if the revision is raised, and the new one comes from a clock.
bool TakesBumpFromClock(const RestoreOptions& options, const SourceState& state, Revision replaced_revision) {
  const bool keeps_revision = state.is_complete && replaced_revision == 0;
  return !options.bump && !keeps_revision && (options.now_ns != 0 || options.raises_at_start);
}

std::int64_t TimeOfRestore(const RestoreOptions& options) {
  return options.now_ns != 0 ? options.now_ns : env::PosixClock().WallNs();
}

}  // namespace

std::optional<std::string> DefaultBumpWarning(std::uint64_t feature_level, Revision revision, std::int64_t now_ns) {
  constexpr std::uint64_t kLastLevelWithLongBumps = 12;  // That of version 0.8.0.
  if (revision >= host::kLongRevisionMin || feature_level > kLastLevelWithLongBumps) return std::nullopt;
  return "if version 0.8.0 has recovered, promoted or restored this data before, clients have seen revisions of 16 "
         "digits. Only in that case, fencing tokens fall unless you use --bump-revision " +
         std::to_string(host::LongRevisionFromClock(now_ns));
}

void WarnAboutBump(const RestoreOptions& options, const SourceState& state, Revision replaced_revision) {
  if (!TakesBumpFromClock(options, state, replaced_revision)) return;
  const Revision highest = HighestKnownRevision(options, state, replaced_revision);
  const std::optional<std::string> warning =
      DefaultBumpWarning(state.header.feature_level, highest, TimeOfRestore(options));
  if (!warning) return;

  if (options.progress) {
    options.progress("warning: " + *warning);
  } else {
    LogWarn(*warning);
  }
}

Result<Revision> PrepareBump(const RestoreOptions& options, SourceState* state, Revision replaced_revision) {
  const Revision highest = HighestKnownRevision(options, *state, replaced_revision);
  RETURN_IF_ERROR(CheckBump(highest, 0));
  const std::int64_t written_ns = state->header.created_wall_ns;
  const bool is_from_clock = TakesBumpFromClock(options, *state, replaced_revision);
  Revision bump = kDefaultBump;
  if (is_from_clock) {
    RETURN_IF_ERROR(host::CheckClockForBump(highest, written_ns, TimeOfRestore(options)));
    bump = host::BumpFromClock(highest, written_ns, options.raises_at_start ? written_ns : options.now_ns);
  }
  bump += highest - state->header.revision;
  bump = options.bump.value_or(state->is_complete && replaced_revision == 0 ? 0 : bump);
  RETURN_IF_ERROR(CheckBump(state->header.revision, bump));

  if (state->finish) RETURN_IF_ERROR(std::exchange(state->finish, nullptr)(bump, state));
  if (is_from_clock && options.raises_at_start) state->mark = {state->header.revision + bump, highest, written_ns};

  // The lock indexes rise where the revision is final. Etcd's tools and the switch from etcd leave them alone.
  const bool raises_lock_indexes = options.now_ns != 0 || (options.raises_at_start && !state->mark);
  if (!raises_lock_indexes || bump == 0) return bump;
  state->adjust_row = [adjust = state->adjust_row, revision = state->header.revision + bump](SnapshotRow* row) {
    if (adjust) adjust(row);
    if (row->table == static_cast<std::uint8_t>(store::Table::kConsul))
      row->value = Bytes(coord::consul::RowWithLockIndex(row->key, row->value.view(), revision));
  };
  return bump;
}

Status SourceState::WalkWithProgress(const std::string& verb, const Visit& visit) const {
  ProgressStep step(verb + " " + title, row_bytes);
  return walk([&](std::vector<SnapshotRow> rows) {
    step.Advance(SizeOfRows(rows));
    return visit(std::move(rows));
  });
}

Result<SourceState> FromFile(const RestoreOptions& options, FileCheck check) {
  const std::string& path = options.file;
  const Result<std::vector<SpaceFilePart>> parts = ReadSpaceFileParts(path);
  if (!parts.ok()) return parts.status();
  if (!parts->empty()) return FromParts(path, *parts, WithoutSlash(options.config.data_dir) + ".replay", check);
  SourceState old;
  if (etcd_file::EtcdFileReader::Recognizes(path)) {
    Result<etcd_file::DatabaseLock> lock = etcd_file::DatabaseLock::Acquire(path);
    if (!lock.ok()) return lock.status();
    const Result<std::shared_ptr<etcd_file::EtcdState>> state = etcd_file::EtcdState::Open(path);
    if (!state.ok()) return state.status();
    old.header = (*state)->header();
    if ((*state)->file().digest().empty() && options.progress) {
      const std::string missing = etcd_file::DescribeMissingWrites(path, old.header.meta.last);
      if (!missing.empty()) options.progress("warning: " + missing);
    }
    old.walk = [state = *state, lock = std::make_shared<etcd_file::DatabaseLock>(*std::move(lock))](
                   const Visit& visit) { return state->Walk(visit); };
    return old;
  }
  return FromPart(path, WholeFile(), {}, check);
}

Result<SourceState> FromPart(const std::string& path, const SpaceFilePart& part, const std::string& scratch,
                             FileCheck check) {
  const auto file = std::make_shared<FileRows>(path, part);
  SourceState old;
  old.walk = [file](const Visit& visit) { return file->Walk(visit); };
  if (part.snapshot_bytes != WholeFile().snapshot_bytes) old.title = "space " + part.name();
  // Until all of it is read, the size of the file stands in for that of the rows.
  std::error_code ignored;
  old.row_bytes = std::min<std::uint64_t>(part.snapshot_bytes, fs::file_size(path, ignored));
  std::uint64_t row_bytes = 0;
  const Status checked = old.WalkWithProgress("Checking", [&](const std::vector<SnapshotRow>& rows) {
    row_bytes += SizeOfRows(rows);
    // The rows before etcd's records are walked three more times, so it pays to stop only if they are few.
    const bool has_just_begun = kReadBytes + row_bytes < old.row_bytes / 4;
    const bool is_walked_later = check == FileCheck::kDuringWalk && file->header().meta.last;
    return is_walked_later && has_just_begun && ReachesEtcdRecords(rows) ? EndWalk() : Status();
  });
  RETURN_IF_ERROR(IgnoreEndWalk(checked));
  if (checked.ok()) old.row_bytes = row_bytes;
  old.header = file->header();
  if (part.log_bytes == 0) return old;
  const auto replayed = std::make_shared<std::pair<ScratchDirectory, std::unique_ptr<ReplayMachine>>>(scratch, nullptr);
  Result<std::unique_ptr<ReplayMachine>> opened = ReplayMachine::Open(scratch, old.header.group);
  if (!opened.ok()) return opened.status();
  ReplayMachine& state = *(replayed->second = *std::move(opened));
  if (old.header.meta.last) RETURN_IF_ERROR(state.Install(old.header.meta.last, old.header.state_hash, old.walk));
  RETURN_IF_ERROR(WalkPartLog(path, part, [&](const consensus::Entry& entry) {
    if (entry.index != old.header.meta.last.Next()) return Status::DataLoss(path + ": its log has a hole");
    old.header.meta.last = entry.index;
    old.header.meta.ballot = entry.ballot;
    return state.Apply(entry);
  }));
  old.header.revision = state.machine().revision();
  old.header.state_hash = state.machine().StateHash();
  old.header.feature_level = state.machine().feature_level();
  old.header.history = state.machine().history().id();
  old.walk = [replayed](const Visit& visit) { return replayed->second->Walk(visit); };
  return old;
}

Result<std::uint64_t> WriteRestored(const SourceState& old, SnapshotHeader header, Revision bump,
                                    const std::vector<SnapshotRow>& spaces,
                                    const std::function<Status(std::string_view)>& write) {
  ASSIGN_OR_RETURN(host::RestoreRows rows, PrepareRows(old, bump, spaces, &header));
  replica::SnapshotWriter writer;
  RETURN_IF_ERROR(write(writer.Header(header)));
  // A second thread encodes and hashes each batch while the next one is read and verified.
  std::future<std::string> encoded;
  RETURN_IF_ERROR(old.WalkWithProgress("Restoring", [&](std::vector<SnapshotRow> some) {
    const std::string previous = encoded.valid() ? encoded.get() : "";
    encoded = std::async([&writer, batch = rows.Pass(std::move(some))] { return writer.Rows(batch); });
    return previous.empty() ? Status() : write(previous);
  }));
  if (encoded.valid()) RETURN_IF_ERROR(write(encoded.get()));
  RETURN_IF_ERROR(write(writer.Rows(rows.End())));
  RETURN_IF_ERROR(write(writer.End()));
  return writer.rows();
}

Result<RestoreReport> RestoreFrom(const SourceState& old, const RestoreOptions& options) {
  const std::string directory = WithoutSlash(options.config.data_dir);
  const ScratchDirectory part(directory + ".part");
  RestoreReport report;
  RETURN_IF_ERROR(Fill(part.path(), old, options, options.config, &report));
  if (options.before_commit) RETURN_IF_ERROR(options.before_commit(report));
  RETURN_IF_ERROR(MoveInPlace(part.path(), directory));
  return report;
}

Result<RestoreReport> Restore(const RestoreOptions& options) {
  RETURN_IF_ERROR(CheckSelf(options.config));
  const std::string directory = WithoutSlash(options.config.data_dir);
  RETURN_IF_ERROR(CheckTarget(directory));
  const std::string scratch = directory + ".replay";
  Rebuild rebuild(scratch);
  ASSIGN_OR_RETURN(const SourceState old, ReadSource(options, scratch, &rebuild));
  ASSIGN_OR_RETURN(RestoreReport report, RestoreFrom(old, options));
  report.rebuild = rebuild.Report();
  return report;
}

}  // namespace quorate::server
