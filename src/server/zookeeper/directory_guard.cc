#include "server/zookeeper/directory_guard.h"

#include <filesystem>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "node/config/zookeeper/old_data.h"
#include "node/process/lock_out.h"

namespace quorate::server::zookeeper {

void DirectoryGuard::Start(std::vector<std::string> directories, std::string member_directory) {
  pending_ = std::move(directories);
  member_directory_ = std::move(member_directory);
  if (!pending_.empty()) Poll();
}

void DirectoryGuard::Poll() {
  constexpr std::uint64_t kPollIntervalNs = 500 * kMillisecond;
  if (binder_.all_bound())
    std::erase_if(pending_, [this](const std::string& directory) { return TryLockOut(directory); });
  if (!pending_.empty()) {
    timer_.Set(kPollIntervalNs, [this] { Poll(); });
  } else if (!has_failed_) {
    if (const Status recorded = RecordLockOut(member_directory_); !recorded.ok()) LogWarn(recorded.message());
  }
}

bool DirectoryGuard::TryLockOut(const std::string& directory) {
  std::error_code ignored;
  if (!std::filesystem::is_directory(directory, ignored)) return true;
  // The member has its data by now. As in ZooKeeper, the file must not let a later, empty start found an ensemble.
  std::filesystem::remove(directory + "/" + kInitializeFile, ignored);

  const std::string folder = directory + "/" + kZooKeeperFolder;
  if (HasZooKeeperData(folder) && (!binder_.imported() || IsBeingWritten(folder))) return false;
  if (const Status locked = LockOut(folder, "ZooKeeper"); !locked.ok()) {
    has_failed_ = true;
    LogWarn("ZooKeeper could still be started here, and would serve outdated data: " + locked.message());
  }
  return true;
}

}  // namespace quorate::server::zookeeper
