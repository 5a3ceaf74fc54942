// ZooKeeper's two kinds of files: snapshots (plain, gzip, snappy) and logs of transactions.
//
// Called by ServerFiles. Thread rule: any thread. Files are only read, and every failure names its file.
#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "base/result.h"
#include "cli/import/zookeeper/image.h"

namespace quorate::cli::zookeeper {

Result<std::string> ReadWholeFile(const std::filesystem::path& file);
Result<Image> ReadSnapshotFile(const std::filesystem::path& file);
// A last record that was not written to its end was never acknowledged, and is passed over.
Status ReadLogFile(const std::filesystem::path& file, const std::function<Status(const LoggedTxn&)>& visit);

}  // namespace quorate::cli::zookeeper
