// An opinion for people and for scripts.
//
// Called by `quorate doctor`. Thread rule: pure. Invariant: nothing that a member has said can steer a terminal.
#pragma once

#include <string>

#include "cli/admin/doctor/diagnose.h"

namespace quorate::cli::doctor {

// The verdict in one line; then a paragraph for each finding, with each command on a line of its own.
std::string FormatAsText(const Diagnosis& diagnosis);
std::string FormatAsJsonLine(const Diagnosis& diagnosis);

}  // namespace quorate::cli::doctor
