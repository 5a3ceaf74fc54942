// DynamicConfigFile rewrites the file that `dynamicConfigFile` names, because scripts read the members and their roles
// from it. It never overwrites lines that an operator has edited since the start. It blocks, and is not thread-safe.
#pragma once

#include <string>
#include <utility>

#include "node/config/zookeeper/ensemble_settings.h"

namespace quorate::server::zookeeper {

class DynamicConfigFile {
 public:
  explicit DynamicConfigFile(EnsembleSettings settings) : settings_(std::move(settings)) {}

  // Durably replaces the lines. Of this server's own line only the role changes, because that line also says where to
  // listen. Does nothing if `lines` lacks this server. REQUIRES: settings().dynamic_file is set.
  Status Write(ServerLines lines) { return Replace(std::move(lines), /*removed=*/false); }
  // Drops the role from this server's line. The line stays, because the server could not start without it.
  Status MarkRemoved() { return Replace(settings_.servers, /*removed=*/true); }

  const EnsembleSettings& settings() const { return settings_; }  // Has the lines that were last written.

 private:
  Status Replace(ServerLines lines, bool removed);

  EnsembleSettings settings_;
  std::string text_;  // Of the last successful Replace().
};

}  // namespace quorate::server::zookeeper
