// Implements `quorate version` and `quorate --version`, which print the build, the etcd version that it reports and the
// feature levels that it supports.
#include "base/version.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <string>

#include "cli/commands.h"
#include "coord/cluster/types.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::cli {
namespace {

// The first two lines follow etcdctl's layout, and scripts parse them. Add new lines only after them.
std::string VersionText() {
  std::string text = "quorate speaks as etcd version: " + frontend::etcd::Options().server_version +
                     "\nAPI version: 3.5\nquorate version: " + std::string(Version());
  text += "\ncommit: " + (Commit().empty() ? "unknown" : std::string(Commit()));
  return text + "\nfeature levels: " + std::to_string(coord::kFeatureLevelFloor) + " to " +
         std::to_string(coord::kFeatureLevelMax);
}

}  // namespace

void AddVersion(CLI::App& app, Action* action) {
  app.set_version_flag("--version", VersionText, "Print the version and exit.");
  CLI::App* version = app.add_subcommand("version", "Print the Quorate version and the etcd version it reports.");
  version->callback([action] { *action = [] { return std::puts(VersionText().c_str()) < 0 ? 2 : 0; }; });
}

}  // namespace quorate::cli
