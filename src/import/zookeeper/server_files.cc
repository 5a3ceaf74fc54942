#include "import/zookeeper/server_files.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <sstream>

#include "import/zookeeper/formats.h"
#include "node/process/lock_out.h"
#include "toolkit/json.h"

namespace quorate::cli::zookeeper {
namespace {

namespace fs = std::filesystem;

// These file systems may refuse a file lease even if no process has the file open for writing.
constexpr std::int64_t kNetworkFileSystems[] = {NFS_SUPER_MAGIC, CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC};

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

// The kernel refuses a read lease on a file that is open for writing. The test works only for the file's owner and
// root.
bool IsOpenForWriting(const fs::path& file) {
  const int descriptor = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return false;
  struct statfs system {};
  const bool remote = ::fstatfs(descriptor, &system) == 0 && std::ranges::count(kNetworkFileSystems, system.f_type) > 0;
  const bool has_writer = !remote && ::fcntl(descriptor, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
  ::close(descriptor);
  return has_writer;
}

Status FindLastZxid(ServerFiles* files) {
  Revision last_logged = 0;
  for (auto log = files->logs.rbegin(); log != files->logs.rend() && last_logged == 0; ++log) {
    if (IsOpenForWriting(log->second)) {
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
  ServerFiles files;
  files.name = directories.substr(0, colon);
  const fs::path data = VersionFolderIn(files.name);
  RETURN_IF_ERROR(ListByZxid(data, "snapshot.", &files.snapshots));
  RETURN_IF_ERROR(
      ListByZxid(separate_log_dir ? VersionFolderIn(directories.substr(colon + 1)) : data, "log.", &files.logs));
  if (files.snapshots.empty()) return Status::NotFound(data.string() + " has no snapshot");
  if (files.logs.empty() && !separate_log_dir) {
    return Status::NotFound(data.string() + " has no log: name the server's dataLogDir too, as DATADIR:DATALOGDIR");
  }
  files.standalone = !fs::exists(data / "currentEpoch", error);
  if (!files.standalone) {
    RETURN_IF_ERROR(ReadNumberFile(data / "currentEpoch", &files.current_epoch));
    RETURN_IF_ERROR(ReadNumberFile(data / "acceptedEpoch", &files.accepted_epoch));
    if (!fs::exists(fs::path(files.name) / "myid", error)) {
      return Status::NotFound(files.name +
                              " has no file myid. If this is a standalone server that was started from an "
                              "export, write 1 into that file, and pass --voters 1");
    }
    RETURN_IF_ERROR(ReadNumberFile(fs::path(files.name) / "myid", &files.id));
  }
  RETURN_IF_ERROR(FindLastZxid(&files));
  return files;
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

}  // namespace quorate::cli::zookeeper
