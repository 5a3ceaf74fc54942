// ServerFiles: the directories of one stopped ZooKeeper server: how it would vote, and the state that it would serve.
//
// Used by the import. Plain values, any thread. Invariant: Load gives every transaction up to last_zxid, or fails.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include "base/result.h"
#include "cli/import/zookeeper/image.h"

namespace quorate::cli::zookeeper {

inline constexpr int kCounterBits = 32;  // of a zxid; above them is its epoch
std::string FormatZxid(Revision zxid);

struct ServerFiles {
  using ByZxid = std::multimap<Revision, std::filesystem::path>;

  static Result<ServerFiles> Open(const std::string& directories);  // DATADIR or DATADIR:DATALOGDIR
  Result<Image> Load() const;

  std::string name;
  bool standalone = true;
  std::int64_t id = 0, current_epoch = 0, accepted_epoch = 0;  // of a member of an ensemble
  Revision last_zxid = 0;
  ByZxid snapshots, logs;
};

}  // namespace quorate::cli::zookeeper
