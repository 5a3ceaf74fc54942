#include "backup/zookeeper/server_files.h"

#include <algorithm>
#include <charconv>
#include <sstream>

#include "backup/zookeeper/formats.h"
#include "base/hex.h"
#include "node/process/lock_out.h"

namespace quorate::server::zookeeper_file {
namespace {

namespace fs = std::filesystem;

constexpr std::int64_t kEpochMax = std::int64_t{1} << 30;

// A member that has taken over the directory has renamed the folder.
fs::path VersionFolderIn(const fs::path& directory) {
  const fs::path folder = directory / kVersionFolder;
  return server::IsLockedOut(folder) ? fs::path(folder.string() + server::kLockedOutSuffix) : folder;
}

// Lists the files whose name is `prefix`, a hexadecimal zxid, and an optional compression suffix.
Status ListByZxid(const fs::path& folder, std::string_view prefix, ServerFiles::ByZxid* files) {
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    if (!name.starts_with(prefix)) continue;
    Revision zxid = -1;
    const std::string_view rest = std::from_chars(name.data() + prefix.size(), name.data() + name.size(), zxid, 16).ptr;
    if (zxid >= 0 && (rest.empty() || rest == ".gz" || rest == ".snappy")) files->emplace(zxid, at->path());
  }
  return error ? Status::NotFound(folder.string() + ": " + error.message()) : Status::Ok();
}

Status ReadNumberFile(const fs::path& file, std::int64_t* number) {
  ASSIGN_OR_RETURN(const std::string text, ReadWholeFile(file));
  std::istringstream in(text);
  return in >> *number && *number >= 0 ? Status::Ok()
                                       : Status::DataLoss(file.string() + " does not contain a valid number");
}

Status FindLastZxid(ServerFiles::Writer writer, ServerFiles* files) {
  Revision last_logged = 0;
  for (auto log = files->logs.rbegin(); log != files->logs.rend() && last_logged == 0; ++log) {
    if (writer == ServerFiles::Writer::kMustHaveStopped && IsOpenForWriting(log->second)) {
      return Status::FailedPrecondition(log->second.string() + " is still being written: stop its server");
    }
    RETURN_IF_ERROR(ReadLogFile(log->second, [&last_logged](const LoggedTxn& txn) {
      last_logged = std::max(last_logged, txn.zxid);
      return Status::Ok();
    }));
  }
  files->last_zxid = std::max(last_logged, files->snapshots.rbegin()->first);
  return Status::Ok();
}

// The first transaction of a new epoch has counter 1, because counter 0 is not used for a transaction.
bool IsNextZxid(Revision previous, Revision zxid) {
  return zxid - 1 == previous || static_cast<std::uint32_t>(zxid) <= 1;
}

Status ReplayLogs(const ServerFiles& files, Revision applied, Image* image) {
  const auto gap_error = [&] {
    return Status::DataLoss(files.name + ": no log contains the transactions after " + FormatZxid(applied));
  };
  auto log = files.logs.upper_bound(applied);
  if (log != files.logs.begin()) --log;
  for (; log != files.logs.end(); ++log) {
    RETURN_IF_ERROR(ReadLogFile(log->second, [&](const LoggedTxn& txn) {
      if (txn.zxid <= applied) return Status::Ok();
      if (!IsNextZxid(applied, txn.zxid)) return gap_error();
      applied = txn.zxid;
      if (image->Apply(txn)) return Status::Ok();
      return Status::DataLoss(log->second.string() + ": transaction " + FormatZxid(txn.zxid) + " of type " +
                              std::to_string(static_cast<int>(txn.op)) + " cannot be read");
    }));
  }
  return applied < files.last_zxid ? gap_error() : image->Finalize();
}

}  // namespace

std::string FormatZxid(Revision zxid) {
  return "0x" + Hex(static_cast<std::uint64_t>(zxid));
}

Result<ServerFiles> ServerFiles::Open(const std::string& directories) {
  std::error_code error;
  const std::size_t colon = fs::is_directory(directories, error) ? std::string::npos : directories.find(':');
  const bool separate_log_dir = colon != std::string::npos;
  const std::string data_dir = directories.substr(0, colon);
  ASSIGN_OR_RETURN(ServerFiles files, Read(data_dir, separate_log_dir ? directories.substr(colon + 1) : data_dir,
                                           Writer::kMustHaveStopped));
  if (files.logs.empty() && !separate_log_dir) {
    return Status::NotFound(VersionFolderIn(data_dir).string() +
                            " has no log: name the server's dataLogDir too, as DATADIR:DATALOGDIR");
  }
  if (files.standalone) return files;

  if (!fs::exists(fs::path(data_dir) / "myid", error)) {
    return Status::NotFound(data_dir +
                            " has no file myid. If this is a standalone server that was started from an "
                            "export, write 1 into that file, and pass --voters 1");
  }
  RETURN_IF_ERROR(ReadNumberFile(fs::path(data_dir) / "myid", &files.id));
  return files;
}

Result<ServerFiles> ServerFiles::Read(const std::string& data_dir, const std::string& log_dir, Writer writer) {
  ServerFiles files;
  files.name = data_dir;
  const fs::path data = VersionFolderIn(data_dir);
  RETURN_IF_ERROR(ListByZxid(data, "snapshot.", &files.snapshots));
  RETURN_IF_ERROR(ListByZxid(VersionFolderIn(log_dir), "log.", &files.logs));
  if (files.snapshots.empty()) return Status::NotFound(data.string() + " has no snapshot");

  std::error_code ignored;
  files.standalone = !fs::exists(data / "currentEpoch", ignored);
  if (!files.standalone) {
    RETURN_IF_ERROR(ReadNumberFile(data / "currentEpoch", &files.current_epoch));
    RETURN_IF_ERROR(ReadNumberFile(data / "acceptedEpoch", &files.accepted_epoch));
  }
  RETURN_IF_ERROR(FindLastZxid(writer, &files));
  return files;
}

Result<Revision> ServerFiles::NextEpochZxid() const {
  const std::int64_t epoch = std::max({current_epoch, accepted_epoch, last_zxid >> kCounterBits});
  if (epoch >= kEpochMax) return Status::OutOfRange(name + ": its epoch is 2^30 or more");
  return (epoch + 1) << kCounterBits;
}

// A server that is stopped while it writes a snapshot leaves an incomplete file. Load then falls back to an older
// snapshot and replays more of the log.
Result<Image> ServerFiles::Load() const {
  std::string skipped_errors;
  for (auto snapshot = snapshots.rbegin(); snapshot != snapshots.rend(); ++snapshot) {
    Result<Image> image = ReadSnapshotFile(snapshot->second);
    if (image.ok()) {
      const Status replayed = ReplayLogs(*this, snapshot->first, &*image);
      if (replayed.ok()) return image;
      return Status::DataLoss(skipped_errors + replayed.message());
    }
    skipped_errors += image.status().message() + "; ";
  }
  return Status::DataLoss(skipped_errors + "there is no usable snapshot");
}

}  // namespace quorate::server::zookeeper_file
