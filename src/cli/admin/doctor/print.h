// Formats a Diagnosis as text or as JSON. Strings that came from members are escaped, so they cannot send control
// sequences to the terminal. The functions may run on any thread.
#pragma once

#include <string>

#include "cli/admin/doctor/diagnose.h"

namespace quorate::cli::doctor {

// Returns one line with the verdict, then a paragraph per finding. Each suggested command is on its own line.
std::string FormatAsText(const Diagnosis& diagnosis);
std::string FormatAsJsonLine(const Diagnosis& diagnosis);

}  // namespace quorate::cli::doctor
