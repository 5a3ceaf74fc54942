// ServerFiles describes the data directories of one stopped ZooKeeper server. It provides the values that the server
// would vote with, and loads the state that it would serve. Any thread.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include "backup/zookeeper/image.h"
#include "base/result.h"

namespace quorate::server::zookeeper_file {

inline constexpr const char* kVersionFolder = "version-2";  // The folder in dataDir that holds ZooKeeper's files.
inline constexpr int kCounterBits = 32;                     // The low bits of a zxid. The high bits are its epoch.
std::string FormatZxid(Revision zxid);

struct ServerFiles {
  using ByZxid = std::multimap<Revision, std::filesystem::path>;

  enum class Writer : std::uint8_t { kMustHaveStopped, kMayRun };

  static Result<ServerFiles> Open(const std::string& directories);  // Takes DATADIR or DATADIR:DATALOGDIR.
  // Like Open, but reads no id. `log_dir` may equal `data_dir`.
  static Result<ServerFiles> Read(const std::string& data_dir, const std::string& log_dir, Writer writer);
  // Returns the first zxid of an epoch that this server has not seen, or OUT_OF_RANGE if that is too large.
  Result<Revision> NextEpochZxid() const;
  // Returns the state that includes every transaction up to last_zxid. Fails if a transaction is missing.
  Result<Image> Load() const;

  std::string name;
  bool standalone = true;
  std::int64_t id = 0, current_epoch = 0, accepted_epoch = 0;  // Zero for a standalone server.
  Revision last_zxid = 0;
  ByZxid snapshots, logs;
};

}  // namespace quorate::server::zookeeper_file
