#include "node/directory/foreign_data.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <system_error>

#include "env/posix/asio_executor.h"
#include "env/posix/posix_disk.h"
#include "node/config/zoo_cfg.h"
#include "node/config/zookeeper/old_data.h"
#include "node/config/zookeeper/settings.h"
#include "node/directory/data_archive.h"
#include "node/process/lock_out.h"

namespace quorate::server {
namespace {

// Each of these two checks also finds a folder that was locked out, and one that was itself given as the directory.
bool IsConsulDirectory(const env::Disk& disk) {
  const std::string folder = kConsulRaftFolder;
  return HasConsulData(disk, folder) || HasConsulData(disk, folder + kLockedOutSuffix) || disk.Exists("raft.db");
}

bool IsZooKeeperDirectory(const std::string& data_dir) {
  std::error_code ignored;
  const std::filesystem::path directory = std::filesystem::canonical(data_dir, ignored);
  const std::string folder = zookeeper::kZooKeeperFolder;
  if (directory.filename() == folder && zookeeper::HasZooKeeperData(directory)) return true;
  return zookeeper::HasZooKeeperData(directory / folder) ||
         zookeeper::HasZooKeeperData(directory / (folder + kLockedOutSuffix));
}

bool HasDecidedAbout(const zookeeper::Settings& settings, const std::string& data_dir) {
  const auto is_data_dir = [&data_dir](const std::string& directory) {
    std::error_code ignored;
    return std::filesystem::equivalent(directory, data_dir, ignored);
  };
  return settings.await_import || std::ranges::any_of(settings.directories, is_data_dir);
}

}  // namespace

bool HasConsulData(const env::Disk& disk, const std::string& folder) {
  return disk.Exists(folder + "/raft.db") || disk.Exists(folder + "/wal");
}

Status RefuseForeignData(const std::string& data_dir, const zookeeper::Settings* zookeeper_settings) {
  if (zookeeper::HasMemberData(data_dir)) return Status::Ok();
  env::AsioExecutor executor;
  const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::OpenReadOnly(data_dir, executor);
  if (!disk.ok()) return Status::Ok();          // The directory is new, or the start reports why it is unusable.
  if (HasArchive(**disk)) return Status::Ok();  // The node was a member, and only rejoins its cluster.

  if (const std::string inside = data_dir + "/quorate"; zookeeper::HasMemberData(inside)) {
    return Status::FailedPrecondition(data_dir + " has a member's data in " + inside +
                                      ", and this server would start empty beside it. Start it with its --zoo-cfg, "
                                      "or give that folder as the data directory");
  }
  if (IsConsulDirectory(**disk)) {
    return Status::FailedPrecondition(
        data_dir +
        " holds the data of a Consul server, which Quorate cannot read. Start Consul again, and copy its data with "
        "`consul prepare`, or with `quorate import consul` to servers that have other data directories "
        "(docs/guide/from-consul.md)");
  }
  const bool is_decided = zookeeper_settings != nullptr && HasDecidedAbout(*zookeeper_settings, data_dir);
  if (!is_decided && IsZooKeeperDirectory(data_dir)) {
    return Status::FailedPrecondition(
        data_dir +
        " holds ZooKeeper's data, and this server would serve an empty tree. Give it another data directory, and copy "
        "the data with `quorate import zookeeper --from-dir` (docs/guide/from-zookeeper.md)");
  }
  return Status::Ok();
}

}  // namespace quorate::server
