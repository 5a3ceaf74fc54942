// Implements `quorate licenses`. The executable embeds the notices that its libraries require, so that distributing the
// executable alone also distributes the notices.
#include "cli/licenses.h"

#include <CLI/CLI.hpp>
#include <cstdio>

#include "cli/commands.h"

namespace quorate::cli {

void AddLicenses(CLI::App& app, Action* action) {
  CLI::App* licenses = app.add_subcommand("licenses", "Print the licenses of Quorate and its linked libraries.");
  licenses->callback([action] { *action = [] { return std::fputs(Licenses(), stdout) < 0 ? 2 : 0; }; });
}

}  // namespace quorate::cli
