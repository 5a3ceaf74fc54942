// Registers `quorate kubernetes serve` and `restore`, which the pods in deploy/kubernetes run. See
// docs/guide/kubernetes.md.
#pragma once

#include "cli/common/action.h"

namespace quorate::cli {

void AddKubernetes(CLI::App& app, Action* action);

}  // namespace quorate::cli
