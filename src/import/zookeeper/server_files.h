// ServerFiles describes the data directories of one stopped ZooKeeper server. It provides the values that the server
// would vote with, and loads the state that it would serve. Any thread.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include "base/result.h"
#include "import/zookeeper/image.h"

namespace quorate::cli::zookeeper {

inline constexpr const char* kVersionFolder = "version-2";  // The folder in dataDir that holds ZooKeeper's files.
inline constexpr int kCounterBits = 32;                     // The low bits of a zxid. The high bits are its epoch.
std::string FormatZxid(Revision zxid);

struct ServerFiles {
  using ByZxid = std::multimap<Revision, std::filesystem::path>;

  static Result<ServerFiles> Open(const std::string& directories);  // Takes DATADIR or DATADIR:DATALOGDIR.
  // Returns the state that includes every transaction up to last_zxid. Fails if a transaction is missing.
  Result<Image> Load() const;

  std::string name;
  bool standalone = true;
  std::int64_t id = 0, current_epoch = 0, accepted_epoch = 0;  // Zero for a standalone server.
  Revision last_zxid = 0;
  ByZxid snapshots, logs;
};

}  // namespace quorate::cli::zookeeper
