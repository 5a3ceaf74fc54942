// Functions that keep a server with a zoo.cfg from founding an empty ensemble where ZooKeeper's data is, or should be.
// They write no files, and may be called from any thread.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::server::zookeeper {

inline constexpr char kZooKeeperFolder[] = "version-2";
// With db.autocreate=false, a server without data may found the ensemble only if its dataDir has this file.
inline constexpr char kInitializeFile[] = "initialize";

// Returns true if ZooKeeper has stored writes in `folder`, or if the folder may not be listed.
bool HasZooKeeperData(const std::filesystem::path& folder);

// Returns true if the server of `data_dir` and `log_dir` has stored writes, or has been part of a quorum. It must then
// take part in a switch in place, because the other servers may need it for their majority.
bool HasServedAsZooKeeper(const std::filesystem::path& data_dir, const std::filesystem::path& log_dir);

// A container runtime mounts a new volume at each path that the image declares, which ZOO_IMAGE_VOLUMES lists. Returns
// FAILED_PRECONDITION if `data_dir` lies in such a volume, and a parent directory is mounted too. The data would then
// vanish with the container, while the user's own volume stays empty. `mounts` has the format of /proc/self/mounts.
Status RefuseHiddenVolume(const std::string& data_dir, std::string_view image_volumes, std::string_view mounts);

}  // namespace quorate::server::zookeeper
