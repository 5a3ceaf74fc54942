// Implements `quorate export`, which writes one space in the format of etcd, ZooKeeper or Consul, so that a team can go
// back to that server. It runs on the calling thread.
//
// The export follows the rule of a restore (backup/restore/rebuild_report.h). If the source may lack acknowledged
// writes, the export fails unless the loss is accepted. It then raises the revision, so that none is used twice.
//
// The export also fails if the old server would lack something that a user wrote, unless that loss is accepted. The two
// losses have separate flags, so that accepting one does not hide the other.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "toolkit/connection.h"

namespace quorate::cli {

enum class ExportFormat : std::uint8_t { kEtcd, kZooKeeper, kConsul };

// The settings that ZooKeeper will start with, as far as they decide whether it can load an export. The initial values
// are ZooKeeper's defaults.
struct ZooKeeperTarget {
  std::uint64_t buffer_bytes_max = 0xfffff;  // jute.maxbuffer
  bool has_extended_types = false;
};

struct ExportArguments {
  ExportFormat format = ExportFormat::kEtcd;
  std::string target;
  // The source is `backup` or `data_directories`, or else the running cluster. `connection` always selects the space.
  ConnectionArguments connection;
  std::string backup;
  std::vector<std::string> data_directories;
  bool accept_loss = false;
  bool drop_unsupported = false;
  ZooKeeperTarget zookeeper;
  std::optional<Revision> bump;  // The default comes from the clock.
};

int RunExport(const ExportArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli
