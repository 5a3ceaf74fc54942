// Reads ZooKeeper's snapshot files (plain, gzip or snappy) and transaction logs. The files are never modified, and
// every error names its file. Any thread.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>

#include "backup/zookeeper/image.h"
#include "base/result.h"

namespace quorate::server::zookeeper_file {

inline constexpr std::string_view kSnapshotMagic("ZKSN\0\0\0\2", 8);  // With the format's version.

// Returns the file's contents, decompressed if it is a gzip file.
Result<std::string> ReadWholeFile(const std::filesystem::path& file);
Result<Image> ReadSnapshotFile(const std::filesystem::path& file);
// Calls `visit` for each transaction in the log. Skips an incomplete last record, which was never acknowledged. Returns
// DATA_LOSS for any other damage.
Status ReadLogFile(const std::filesystem::path& file, const std::function<Status(const LoggedTxn&)>& visit);

}  // namespace quorate::server::zookeeper_file
