#include "backup/restore/restore.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "backup/etcd/etcd_database_lock.h"
#include "backup/etcd/etcd_missing_writes.h"
#include "backup/etcd/state.h"
#include "backup/restore/content_counts.h"
#include "backup/restore/progress.h"
#include "backup/restore/replay_machine.h"
#include "backup/restore/restore_etcd.h"
#include "backup/restore/restore_source.h"
#include "backup/restore/restore_spaces.h"
#include "backup/restore/scratch_directory.h"
#include "base/codec.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "base/sha256.h"
#include "coord/command.h"
#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "host/restore_rows.h"
#include "host/snapshot_check.h"
#include "node/directory/data_directory.h"
#include "node/directory/lineage.h"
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
constexpr std::uint64_t kLogReadBytes = 4 << 20;

std::uint64_t SizeOfRows(const std::vector<SnapshotRow>& rows) {
  std::uint64_t bytes = 0;
  for (const SnapshotRow& row : rows) bytes += row.key.size() + row.value.size();
  return bytes;
}

// A snapshot file, read from its beginning as often as it is wanted.
class FileRows {
 public:
  FileRows(std::string path, SpaceFilePart part) : path_(std::move(path)), part_(std::move(part)) {}

  // Ok: the whole file was right.
  Status Walk(const Visit& visit) {
    std::ifstream input(path_, std::ios::binary);
    if (!input) return Status::NotFound(path_ + ": cannot be opened");
    reader_.emplace(replica::SnapshotExpectation{.content = host::MakeStateHashCheck});
    if (part_.offset != 0) input.seekg(static_cast<std::streamoff>(part_.offset));
    std::string piece(std::min(kReadBytes, part_.snapshot_bytes), '\0');
    for (;;) {
      input.read(piece.data(),
                 static_cast<std::streamsize>(std::min(piece.size(), part_.snapshot_bytes - reader_->offset())));
      const auto length = static_cast<std::size_t>(input.gcount());
      if (length == 0) return Named(reader_->Finish());
      RETURN_IF_ERROR(Named(reader_->Add(std::string_view(piece).substr(0, length))));
      std::vector<SnapshotRow> rows = reader_->TakeRows();
      if (!rows.empty()) RETURN_IF_ERROR(visit(std::move(rows)));
    }
  }
  const SnapshotHeader& header() const { return *reader_->header(); }

 private:
  Status Named(const Status& status) const {
    return status.ok() ? status
                       : Status(status.code(),
                                path_ + (part_.space ? ", space " + part_.name() : "") + ": " + status.message());
  }

  const std::string path_;
  const SpaceFilePart part_;
  std::optional<SnapshotReader> reader_;
};

// The log of an old directory, and what it can be replayed on.
class OldLog {
 public:
  explicit OldLog(const RestoreOptions& options) : options_(options) {}

  Status Open() {
    if (!fs::is_directory(options_.from_data_dir)) {
      return Status::NotFound("--from-data-dir: there is no directory " + options_.from_data_dir);
    }
    Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(options_.from_data_dir, executor_);
    if (!disk.ok()) return disk.status();
    disk_ = *std::move(disk);
    RETURN_IF_ERROR(disk_->Lock("lock"));  // a directory in use moves under the reader
    Result<std::unique_ptr<wal::ArchiveReader>> reader = wal::ArchiveReader::Open(*disk_);
    if (!reader.ok()) return reader.status();
    reader_ = *std::move(reader);
    const auto ranges = reader_->ranges();
    const auto range = ranges.find(kGroup);
    if (range != ranges.end()) range_ = range->second;
    return Status::Ok();
  }

  const wal::ArchiveRange& range() const { return range_; }
  const std::string& gap() const { return reader_->gap(); }
  const std::string& damage() const { return reader_->damage(); }
  ClusterId cluster() const { return reader_->identity().cluster; }
  LogIndex before_first() const { return range_.first ? range_.first.Prev() : LogIndex(); }

  // Entries after `applied`, until `visit` says that it is enough.
  Status Read(LogIndex applied, const std::function<Result<bool>(const consensus::Entry&)>& visit) {
    LogIndex next = applied.Next();
    while (range_.last && next <= range_.last) {
      const Result<std::vector<consensus::Entry>> entries = reader_->Read(kGroup, next, kLogReadBytes);
      if (!entries.ok()) return entries.status();
      if (entries->empty()) break;
      for (const consensus::Entry& entry : *entries) {
        const Result<bool> more = visit(entry);
        if (!more.ok()) return more.status();
        if (!*more) return Status::Ok();
        next = entry.index.Next();
      }
    }
    return Status::Ok();
  }

  // The snapshot to begin with: the one that was given, else the oldest of the directory's own that the log goes on
  // from; empty: none is needed, the log has everything.
  Result<std::string> Base() {
    if (!options_.file.empty()) return options_.file;
    if (range_.first <= LogIndex(1) && range_.last) return std::string();
    for (const std::uint64_t id : replica::ListSnapshots(*disk_)) {
      const std::string path = replica::SnapshotPath(id);
      const Result<SnapshotHeader> header = replica::ReadSnapshotHeader(*disk_, path);
      if (header.ok() && header->meta.last >= before_first()) return options_.from_data_dir + "/" + path;
    }
    return Status::OutOfRange("the log in " + options_.from_data_dir + " has " + Text() +
                              ": a snapshot to begin with is needed, made at entry " +
                              std::to_string(before_first().value) + " or later (quorate snapshot save)");
  }
  std::string Text() const {
    if (!range_.last) return "no entries";
    std::string text = "entries " + std::to_string(range_.first.value) + " to " + std::to_string(range_.last.value);
    return gap().empty() ? text : text + " (" + gap() + ")";
  }

 private:
  const RestoreOptions& options_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
  std::unique_ptr<wal::ArchiveReader> reader_;
  wal::ArchiveRange range_;
};

class Replay {
 public:
  Replay(const RestoreOptions& options, std::string scratch)
      : options_(options), scratch_(std::move(scratch)), log_(options) {}

  // Base and machine are ready; nothing of the log was replayed.
  Status Begin() {
    RETURN_IF_ERROR(log_.Open());
    Result<std::unique_ptr<ReplayMachine>> machine = ReplayMachine::Open(scratch_);
    if (!machine.ok()) return machine.status();
    machine_ = *std::move(machine);
    const Result<std::string> base = log_.Base();
    if (!base.ok()) return base.status();
    header_.cluster = log_.cluster();
    if (base->empty()) return Status::Ok();
    const Result<std::vector<SpaceFilePart>> parts = ReadSpaceFileParts(*base);
    if (!parts.ok()) return parts.status();
    FileRows file(*base, parts->empty() ? WholeFile() : parts->front());
    RETURN_IF_ERROR(file.Walk([](const auto&) { return Status::Ok(); }));  // whole, before anything is made of it
    header_ = file.header();
    if (header_.cluster != log_.cluster()) {
      return Status::FailedPrecondition(*base + " and the log in " + options_.from_data_dir +
                                        " are of different clusters");
    }
    if (header_.meta.last < log_.before_first()) {
      return Status::OutOfRange(*base + " ends at entry " + std::to_string(header_.meta.last.value) +
                                ", and the log has " + log_.Text() +
                                ": what is between them is missing; a newer snapshot is needed");
    }
    return machine_->Install(header_.meta.last, header_.state_hash,
                             [&file](const Visit& visit) { return file.Walk(visit); });
  }

  // Up to the revision or moment that was asked for.
  Result<SourceState> Run() {
    const Revision base = revision();
    if (options_.to_revision && *options_.to_revision < base) {
      RETURN_IF_ERROR(Range().status());  // goes on to the end, for the message
      return Outside("revision " + std::to_string(*options_.to_revision), base);
    }
    const std::int64_t base_wall_ns = header_.created_wall_ns;
    if (options_.to_wall_ns && base_wall_ns > *options_.to_wall_ns) {
      RETURN_IF_ERROR(Range().status());
      return OutsideTime("the snapshot was made later than that: begin with an older one", base_wall_ns);
    }
    bool there = false;
    RETURN_IF_ERROR(log_.Read(header_.meta.last, [&](const consensus::Entry& entry) -> Result<bool> {
      there = IsThere(entry);
      if (there) return false;
      return Apply(entry);
    }));
    if (options_.to_revision && revision() < *options_.to_revision) {
      return Outside("revision " + std::to_string(*options_.to_revision), base);
    }
    if (options_.to_wall_ns && !there) {
      return OutsideTime(
          "the log ends before that (--to-revision " + std::to_string(revision()) + " restores all of it)",
          base_wall_ns);
    }
    return Old();
  }

  Result<RestoreRange> Range() {
    RestoreRange range;
    range.first = log_.range().first;
    range.last = log_.range().last;
    range.gap = log_.gap();
    range.log_damage = log_.damage();
    range.from_revision = revision();
    RETURN_IF_ERROR(log_.Read(log_.before_first(), [&](const consensus::Entry& entry) -> Result<bool> {
      if (const std::int64_t wall = WallOf(entry); wall != 0) {
        if (range.first_wall_ns == 0) range.first_wall_ns = wall;
        range.last_wall_ns = std::max(range.last_wall_ns, wall);
      }
      return entry.index <= header_.meta.last ? Result<bool>(true) : Apply(entry);
    }));
    range.to_revision = revision();
    return range;
  }
  const OldLog& log() const { return log_; }

 private:
  Revision revision() const { return machine_->machine().revision(); }

  // Whether the state before `entry` is what was asked for.
  bool IsThere(const consensus::Entry& entry) const {
    if (options_.to_revision && revision() >= *options_.to_revision) return true;
    return options_.to_wall_ns && WallOf(entry) > *options_.to_wall_ns;
  }
  Result<bool> Apply(const consensus::Entry& entry) {
    RETURN_IF_ERROR(machine_->Apply(entry));
    header_.meta.last = entry.index;
    header_.meta.ballot = entry.ballot;
    header_.created_wall_ns = std::max(header_.created_wall_ns, WallOf(entry));
    if (options_.progress && entry.index.value % 100'000 == 0) {
      options_.progress("replayed up to entry " + std::to_string(entry.index.value));
    }
    return true;
  }
  SourceState Old() {
    SourceState old;
    old.header = header_;
    old.header.revision = revision();
    old.header.state_hash = machine_->machine().StateHash();
    old.header.feature_level = machine_->machine().feature_level();
    old.walk = [machine = machine_](const Visit& visit) { return machine->Walk(visit); };
    return old;
  }
  Status Outside(const std::string& wanted, Revision base) const {
    return Status::OutOfRange(wanted + " is not there: from here, revisions " + std::to_string(base) + " to " +
                              std::to_string(revision()) + " can be restored, the log has " + log_.Text());
  }
  // Of a base without a snapshot (0) the log's first moment is not known here.
  Status OutsideTime(const std::string& why, std::int64_t base_wall_ns) const {
    const std::string from = base_wall_ns == 0 ? "the log's beginning" : FormatTime(base_wall_ns);
    return Status::OutOfRange(FormatTime(*options_.to_wall_ns) + " is not there: " + why +
                              ". From here, moments from " + from + " to " + FormatTime(header_.created_wall_ns) +
                              " can be restored, the log has " + log_.Text());
  }

  const RestoreOptions& options_;
  const std::string scratch_;
  OldLog log_;
  std::shared_ptr<ReplayMachine> machine_;
  SnapshotHeader header_;  // of the state that the machine is at
};

Revision BumpOf(const RestoreOptions& options, const SourceState& old) {
  return options.bump.value_or(old.is_complete ? 0 : kDefaultBump);
}

// The same for all members that restore the same: a part of the new token, so that ids of members and cluster are new.
std::string NewToken(const RestoreOptions& options, const SourceState& old, Revision bump) {
  Writer w;
  w.PutBytes("quorate restore");
  w.PutId(old.header.cluster);
  w.PutId(old.header.meta.last);
  w.Put64(old.header.state_hash);
  w.PutVarint(static_cast<std::uint64_t>(bump));
  if (!old.spaces.empty()) w.PutSigned(old.header.created_wall_ns);  // two backups may differ in those alone
  Sha256 sha;
  sha.Add(w.str());
  return RestoredToken(options.config.token, HexBytes(sha.Digest()).substr(0, 16));
}

Status WriteFile(env::PosixDisk& disk, const SnapshotHeader& header, const SourceState& old, Revision bump,
                 const std::vector<SnapshotRow>& spaces, RestoreReport* report) {
  Result<std::unique_ptr<env::File>> file = disk.Create(replica::SnapshotPath(header.meta.id, header.group));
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
  report->released_locks += contents.locks;
  return (*file)->Sync();
}

// Those that are placed on this member.
Status WriteSpaces(env::PosixDisk& disk, const SourceState& old, const std::vector<coord::Space>& spaces, Revision bump,
                   wal::RestoredLog* log, RestoreReport* report) {
  for (std::size_t i = 0; i < spaces.size(); ++i) {
    const coord::Space& space = spaces[i];
    report->spaces.push_back(space.name);
    const ReplicaId copy = coord::ReplicaOnNode(log->identity.self, space.desired);
    if (!copy) continue;
    const Result<SourceState> state = old.spaces[i].open();
    if (!state.ok()) return state.status();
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
Status Fill(const std::string& part, const SourceState& old, const RestoreOptions& options, ServeConfig config,
            RestoreReport* report) {
  const Revision bump = BumpOf(options, old);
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
  const std::vector<coord::Space> spaces = PlaceRestoredSpaces(old, former->policy, config);

  env::AsioExecutor executor;
  Result<std::unique_ptr<env::PosixDisk>> opened = env::PosixDisk::Open(part, executor);
  if (!opened.ok()) return opened.status();
  env::PosixDisk& disk = **opened;
  RETURN_IF_ERROR(replica::PrepareSnapshotDirectory(disk));
  RETURN_IF_ERROR(WriteFile(disk, header, old, bump, MakeSpaceTableRows(spaces, former->policy), report));
  wal::RestoredLog log;
  log.identity = {header.cluster, config.self, config.protocol};
  log.group = kGroup;
  log.meta = header.meta;
  RETURN_IF_ERROR(WriteSpaces(disk, old, spaces, bump, &log, report));
  RETURN_IF_ERROR(disk.SyncDirectory(replica::kSnapshotDirectory));
  RETURN_IF_ERROR(wal::CreateRestored(disk, log));
  RETURN_IF_ERROR(WriteClusterFile(disk, config));
  report->cluster = header.cluster;
  report->member = config.self;
  report->last = header.meta.last;
  report->old_revision = old.header.revision;
  report->revision = header.revision + bump;
  return Status::Ok();
}

std::string WithoutSlash(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

Result<SourceState> FromParts(const std::string& path, const std::vector<SpaceFilePart>& parts,
                              const std::string& scratch) {
  Result<SourceState> old = FromPart(path, parts.front(), scratch);
  for (std::size_t i = 1; old.ok() && i < parts.size(); ++i) {
    old->spaces.push_back(
        {*parts[i].space, [path, part = parts[i], scratch] { return FromPart(path, part, scratch + "-space"); }});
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

}  // namespace

std::int64_t WallOf(const consensus::Entry& entry) {
  if (entry.kind != consensus::EntryKind::kCommand) return 0;
  const Result<coord::Command> command = coord::DecodeCommand(entry.payload);
  return command.ok() ? command->envelope.wall_time_ns : 0;
}

Status SourceState::WalkWithProgress(const std::string& verb, const Visit& visit) const {
  ProgressStep step(verb + " " + title, row_bytes);
  return walk([&](std::vector<SnapshotRow> rows) {
    step.Advance(SizeOfRows(rows));
    return visit(std::move(rows));
  });
}

Result<SourceState> FromFile(const RestoreOptions& options) {
  const std::string& path = options.file;
  const Result<std::vector<SpaceFilePart>> parts = ReadSpaceFileParts(path);
  if (!parts.ok()) return parts.status();
  if (!parts->empty()) return FromParts(path, *parts, WithoutSlash(options.config.data_dir) + ".replay");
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
  return FromPart(path, WholeFile(), {});
}

Result<SourceState> FromPart(const std::string& path, const SpaceFilePart& part, const std::string& scratch) {
  const auto file = std::make_shared<FileRows>(path, part);
  SourceState old;
  old.walk = [file](const Visit& visit) { return file->Walk(visit); };
  if (part.snapshot_bytes != WholeFile().snapshot_bytes) old.title = "space " + part.name();
  // All of it is read before anything is made of it. Until then, the size of the file stands in for that of the rows.
  std::error_code ignored;
  old.row_bytes = std::min<std::uint64_t>(part.snapshot_bytes, fs::file_size(path, ignored));
  std::uint64_t row_bytes = 0;
  RETURN_IF_ERROR(old.WalkWithProgress("Checking", [&row_bytes](const std::vector<SnapshotRow>& rows) {
    row_bytes += SizeOfRows(rows);
    return Status::Ok();
  }));
  old.row_bytes = row_bytes;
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
  old.walk = [replayed](const Visit& visit) { return replayed->second->Walk(visit); };
  return old;
}

Result<std::uint64_t> WriteRestored(const SourceState& old, SnapshotHeader header, Revision bump,
                                    const std::vector<SnapshotRow>& spaces,
                                    const std::function<Status(std::string_view)>& write) {
  if (bump < 0 || old.header.revision > replica::kRestoredRevisionMax - bump) {
    return Status::InvalidArgument("--bump-revision: the revision would be out of range");
  }
  header.revision += bump;
  std::vector<SnapshotRow> added = old.member_rows;
  added.insert(added.end(), spaces.begin(), spaces.end());
  host::RestoreRows counting(header.revision, bump != 0, added, old.adjust_row);
  RETURN_IF_ERROR(old.WalkWithProgress("Preparing", [&](std::vector<SnapshotRow> some) {
    counting.Pass(std::move(some));
    return Status::Ok();
  }));
  counting.End();
  if (bump == 0 && counting.has_locks()) {
    return Status::FailedPrecondition(
        "this state has locks, and with --bump-revision 0 their fencing tokens would be given out a second time: raise "
        "the revision by more than the cluster has made since, for instance --bump-revision " +
        std::to_string(kDefaultBump));
  }
  header.state_hash += counting.hash_change();
  host::RestoreRows rows(header.revision, bump != 0, added, old.adjust_row);
  replica::SnapshotWriter writer;
  RETURN_IF_ERROR(write(writer.Header(header)));
  RETURN_IF_ERROR(old.WalkWithProgress(
      "Restoring", [&](std::vector<SnapshotRow> some) { return write(writer.Rows(rows.Pass(std::move(some)))); }));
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
  const ScratchDirectory scratch(directory + ".replay");
  Replay replay(options, scratch.path());
  if (!options.from_data_dir.empty()) RETURN_IF_ERROR(replay.Begin());
  Result<SourceState> old = !options.etcd_directories.empty() ? ReadEtcdState(options, scratch.path())
                            : options.from_data_dir.empty()   ? FromFile(options)
                                                              : replay.Run();
  if (!old.ok()) return old.status();
  return RestoreFrom(*old, options);
}

Result<RestoreRange> ShowRestoreRange(const RestoreOptions& options) {
  const ScratchDirectory scratch(WithoutSlash(options.from_data_dir) + ".replay");
  Replay replay(options, scratch.path());
  RETURN_IF_ERROR(replay.Begin());
  return replay.Range();
}

}  // namespace quorate::server
