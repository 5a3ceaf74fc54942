// The `journal` checker: outside the gaps that a history reports, its changes of keys, znodes and Consul's keys are
// exactly the model's writes, at the same log indexes and revisions.
#pragma once

#include <vector>

#include "journal/journal.h"
#include "sim/checkers/model_checker.h"

namespace quorate::sim {

// Checks the merged history, and that of each journal alone, because one journal could hide the fault of another.
Verdict CheckJournals(const std::vector<journal::Journal*>& journals, GroupId group, const ModelChecker& model);

}  // namespace quorate::sim
