#include "replica/snapshot_directory.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/hex.h"
#include "base/log.h"
#include "replica/snapshot_hasher.h"

namespace quorate::replica {
namespace {

constexpr std::string_view kWholeSuffix = ".snap";
constexpr std::string_view kPartSuffix = ".part";
constexpr std::string_view kGoneSuffix = ".gone";
constexpr std::uint64_t kLargeBytes = 32 << 20;
constexpr std::uint64_t kHashBacklogBytesMax = 4 << 20;
constexpr std::uint64_t kReadBytes = 256 << 10;
constexpr std::uint64_t kHeaderReadBytes = 64 << 10;

std::string NamePrefix(GroupId group) {
  return group.value > 1 ? Hex(group.value, 16) + "-" : "";
}

std::string Path(GroupId group, std::uint64_t id, std::string_view suffix) {
  return std::string(kSnapshotDirectory) + "/" + NamePrefix(group) + Hex(id, 16) + std::string(suffix);
}

std::optional<std::uint64_t> ParseName(GroupId group, std::string_view name, std::string_view suffix) {
  const std::string prefix = NamePrefix(group);
  if (!name.starts_with(prefix)) return std::nullopt;
  name.remove_prefix(prefix.size());
  if (name.size() != 16 + suffix.size() || !name.ends_with(suffix)) return std::nullopt;
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + 16, id, 16);
  if (error != std::errc() || end != name.data() + 16) return std::nullopt;
  return id;
}

SnapshotExpectation WithoutDigest(SnapshotExpectation expected) {
  expected.verify_digest = false;
  return expected;
}

// Reads the file in pieces, one a turn of the loop, and waits for the sink in between.
class Load final : public SnapshotLoad {
 public:
  Load(env::Disk& disk, env::Executor& executor, std::uint64_t id, SnapshotExpectation expected, StateMachine& machine,
       std::function<void(Result<SnapshotHeader>)> done)
      : disk_(disk),
        executor_(executor),
        path_(SnapshotPath(id, expected.group.value_or(GroupId(1)))),
        machine_(machine),
        done_(std::move(done)),
        reader_(WithoutDigest(expected)),
        verifies_digest_(expected.verify_digest),
        alive_(std::make_shared<const bool>(true)) {}

  void Begin() {
    Later([this] {
      const Status opened = Open();
      opened.ok() ? Step() : End(opened);
    });
  }
  std::uint64_t bytes_done() const override { return reader_.offset(); }
  std::uint64_t bytes_total() const override { return size_; }

 private:
  template <class Task>
  auto Guarded(Task task) {
    return [task = std::move(task), alive = std::weak_ptr<const bool>(alive_)](auto&&... arguments) {
      if (!alive.expired()) task(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  template <class Task>
  void Later(Task task) {
    executor_.Post(Guarded(std::move(task)));
  }

  void AfterHashing(std::uint64_t backlog_bytes, const std::function<void()>& task) {
    hasher_.WhenBacklogIsAtMost(backlog_bytes, [this, task] { Later(task); });
  }

  Status Open() {
    Result<std::unique_ptr<env::File>> file = disk_.Open(path_);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
    const Result<std::uint64_t> size = file_->Size();
    if (!size.ok()) return size.status();
    size_ = *size;
    return Status::Ok();
  }

  void Step() {
    const Status read = ReadPiece();
    if (!read.ok()) return End(read);
    if (sink_ == nullptr && reader_.header()) sink_ = machine_.BeginInstall(reader_.header()->meta.last);
    std::vector<SnapshotRow> rows = reader_.TakeRows();
    if (!rows.empty()) {
      CHECK(sink_ != nullptr);
      sink_->Add(std::move(rows), Guarded([this](const Status& status) {
                   if (!status.ok()) return End(status);
                   AfterHashing(kHashBacklogBytesMax, [this] { Step(); });
                 }));
    } else if (reader_.complete() && reader_.offset() == size_) {
      AfterHashing(0, [this] { Finish(); });
    } else {
      AfterHashing(kHashBacklogBytesMax, [this] { Step(); });
    }
  }

  void Finish() {
    if (verifies_digest_ && hasher_.Digest() != reader_.digest()) {
      End(Status::DataLoss(path_ + ": " + WrongSnapshotDigest(size_ - kSnapshotDigestBytes).message()));
      return;
    }
    sink_->Finish(reader_.header()->state_hash, Guarded([this](const Status& status) { End(status); }));
  }

  Status ReadPiece() {
    if (reader_.offset() == size_) return reader_.Finish();
    const std::uint64_t left = size_ - reader_.offset();
    ASSIGN_OR_RETURN(std::string read, file_->Read(reader_.offset(), std::min(kReadBytes, left)));
    if (read.empty()) return Status::DataLoss(path_ + " has become shorter");
    const Bytes piece(std::move(read));
    if (verifies_digest_ && left > kSnapshotDigestBytes) hasher_.Add(piece.Slice(0, left - kSnapshotDigestBytes));
    const Status added = reader_.Add(piece.view());
    return added.ok() ? added : Status(added.code(), path_ + ": " + added.message());
  }

  void End(const Status& status) {
    // The last action: `done` may destroy this. The sink stays until then: it may be calling.
    const auto done = std::move(done_);
    if (status.ok()) {
      done(*reader_.header());
    } else {
      done(status);
    }
  }

  env::Disk& disk_;
  env::Executor& executor_;
  const std::string path_;
  StateMachine& machine_;
  std::function<void(Result<SnapshotHeader>)> done_;
  SnapshotReader reader_;
  const bool verifies_digest_;
  SnapshotHasher hasher_{&disk_, executor_};
  std::unique_ptr<env::File> file_;
  std::uint64_t size_ = 0;
  std::unique_ptr<SnapshotSink> sink_;
  std::shared_ptr<const bool> alive_;
};

}  // namespace

std::string SnapshotPath(std::uint64_t id, GroupId group) {
  return Path(group, id, kWholeSuffix);
}
std::string SnapshotPartPath(std::uint64_t id, GroupId group) {
  return Path(group, id, kPartSuffix);
}

std::vector<std::uint64_t> ListSnapshots(const env::Disk& disk, GroupId group) {
  std::vector<std::uint64_t> ids;
  const Result<std::vector<std::string>> names = disk.List(kSnapshotDirectory);
  if (!names.ok()) return ids;
  for (const std::string& name : *names) {
    if (const std::optional<std::uint64_t> id = ParseName(group, name, kWholeSuffix)) ids.push_back(*id);
  }
  return ids;
}

Status PrepareSnapshotDirectory(env::Disk& disk) {
  RETURN_IF_ERROR(disk.CreateDirectory(kSnapshotDirectory));
  const Result<std::vector<std::string>> names = disk.List(kSnapshotDirectory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (!name.ends_with(kPartSuffix) && !name.ends_with(kGoneSuffix)) continue;
    RETURN_IF_ERROR(disk.Remove(std::string(kSnapshotDirectory) + "/" + name));
  }
  return disk.SyncDirectory("");
}

Status RemoveSnapshotFile(env::Disk& disk, const std::string& path) {
  std::uint64_t size = 0;
  if (const Result<std::unique_ptr<env::File>> file = disk.Open(path); file.ok()) {
    const Result<std::uint64_t> found = (*file)->Size();
    if (found.ok()) size = *found;
  }
  if (size < kLargeBytes) {
    const Status removed = disk.Remove(path);  // An earlier attempt may have failed only to sync the directory.
    return removed.code() == StatusCode::kNotFound ? Status::Ok() : removed;
  }
  const std::string gone = path + std::string(kGoneSuffix);  // another one may get the name before the bytes are gone
  RETURN_IF_ERROR(disk.Rename(path, gone));
  disk.InBackground([&disk, gone] { return disk.RemoveBulk(gone); },
                    [](const Status& removed) {
                      if (!removed.ok()) LogWarn("a snapshot that is not needed any more stays: " + removed.message());
                    });
  return Status::Ok();
}

void RemoveSnapshots(env::Disk& disk, GroupId group) {
  const Result<std::vector<std::string>> names = disk.List(kSnapshotDirectory);
  if (!names.ok()) return;
  for (const std::string& name : *names) {
    if (!ParseName(group, name, kWholeSuffix) && !ParseName(group, name, kPartSuffix)) continue;
    Status removed = RemoveSnapshotFile(disk, std::string(kSnapshotDirectory) + "/" + name);
    if (removed.ok()) removed = disk.SyncDirectory(kSnapshotDirectory);
    if (!removed.ok()) LogWarn("a snapshot that is not needed any more stays: " + removed.message());
  }
}

Status RemoveSnapshotsExcept(env::Disk& disk, std::uint64_t keep) {
  bool removed = false;
  for (const std::uint64_t id : ListSnapshots(disk)) {
    if (id == keep) continue;
    RETURN_IF_ERROR(disk.Remove(SnapshotPath(id)));
    removed = true;
  }
  return removed ? disk.SyncDirectory(kSnapshotDirectory) : Status::Ok();
}

Result<SnapshotHeader> ReadSnapshotHeader(env::Disk& disk, const std::string& path) {
  const Result<std::unique_ptr<env::File>> file = disk.Open(path);
  if (!file.ok()) return file.status();
  SnapshotReader reader({}, false);
  while (!reader.header()) {
    const Result<std::string> piece = (*file)->Read(reader.offset(), kHeaderReadBytes);
    if (!piece.ok()) return piece.status();
    if (piece->empty()) return reader.Finish();
    // Only the header is of interest here: what comes behind it may be damaged.
    const Status added = reader.Add(*piece);
    if (!added.ok() && !reader.header()) return added;
  }
  return *reader.header();
}

std::unique_ptr<SnapshotLoad> LoadSnapshot(env::Disk& disk, env::Executor& executor, std::uint64_t id,
                                           SnapshotExpectation expected, StateMachine& machine,
                                           std::function<void(Result<SnapshotHeader>)> done) {
  auto load = std::make_unique<Load>(disk, executor, id, expected, machine, std::move(done));
  load->Begin();
  return load;
}

}  // namespace quorate::replica
