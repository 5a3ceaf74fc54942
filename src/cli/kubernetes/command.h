// `quorate kubernetes`: the commands of the pods in deploy/kubernetes (docs/guide/kubernetes.md). Called by
// cli/commands.cc.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddKubernetes(CLI::App& app, Action* action);

}  // namespace quorate::cli
