// Implements `quorate export`, which writes one space in the format of etcd, ZooKeeper or Consul, so that a team can go
// back to that server. It runs on the calling thread.
//
// The export follows the rule of a restore (backup/restore/rebuild_report.h). If the source may lack acknowledged
// writes, the export fails unless the loss is accepted. It then raises the revision, so that none is used twice.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "toolkit/connection.h"

namespace quorate::cli {

enum class ExportFormat : std::uint8_t { kEtcd, kZooKeeper, kConsul };

struct ExportArguments {
  ExportFormat format = ExportFormat::kEtcd;
  std::string target;
  // The source is `backup` or `data_directories`, or else the running cluster. `connection` always selects the space.
  ConnectionArguments connection;
  std::string backup;
  std::vector<std::string> data_directories;
  bool accept_loss = false;
  std::optional<Revision> bump;  // The default comes from the clock.
};

int RunExport(const ExportArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli
