#include "node/config/zookeeper/old_data.h"

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <set>
#include <sstream>
#include <system_error>

#include "base/quantities.h"

namespace quorate::server::zookeeper {

// Ignores snapshot.0, which even a server that never had a client writes.
bool HasZooKeeperData(const std::filesystem::path& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(folder, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename().string();
    if (name.starts_with("log.") || (name.starts_with("snapshot.") && !name.starts_with("snapshot.0"))) return true;
  }
  return error == std::errc::permission_denied;
}

bool HasServedAsZooKeeper(const std::filesystem::path& data_dir, const std::filesystem::path& log_dir) {
  std::int64_t epoch = 0;
  std::ifstream(data_dir / kZooKeeperFolder / "currentEpoch") >> epoch;
  return epoch > 0 || HasZooKeeperData(data_dir / kZooKeeperFolder) || HasZooKeeperData(log_dir / kZooKeeperFolder);
}

Status RefuseHiddenVolume(const std::string& data_dir, std::string_view image_volumes, std::string_view mounts) {
  std::set<std::filesystem::path> targets;
  std::istringstream lines{std::string(mounts)};
  for (std::string source, target, rest; lines >> source >> target && std::getline(lines, rest);)
    targets.insert(target);

  // Finds the mount that holds the data, and then the next one above it.
  std::error_code ignored;
  std::filesystem::path volume;
  for (auto path = std::filesystem::weakly_canonical(data_dir, ignored); path.has_relative_path();
       path = path.parent_path()) {
    if (!targets.contains(path)) continue;
    if (volume.empty()) {
      if (std::ranges::count(SplitList(image_volumes), path.string()) == 0) return Status::Ok();
      volume = path;
      continue;
    }
    return Status::FailedPrecondition(
        "the image's own volume at " + volume.string() + " hides that part of your volume at " + path.string() +
        ", so this server would start empty and lose its data with the container. Use the image "
        "quorate-zookeeper-official, which has no such volume. If you mounted both on purpose, set "
        "ZOO_IMAGE_VOLUMES=none");
  }
  return Status::Ok();
}

}  // namespace quorate::server::zookeeper
