// Runs the program that `quorate snapshot save --to FOLDER -- PROGRAM ARGS` names for each backup. Not thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "base/result.h"

namespace quorate::cli {

// Runs `program` without a shell, and blocks until it ends. Its standard input is `file`, and its standard output goes
// to standard error. In its arguments, {file} is replaced by `file`, and {name} by the last component of `file`.
//
// Returns Ok only if the program exits with status 0. After `timeout`, or on SIGTERM or Ctrl-C, the program and its
// children get SIGTERM, and SIGKILL a few seconds later. REQUIRES an earlier CatchInterrupts().
Status RunBackupProgram(std::vector<std::string> program, const std::string& file, std::chrono::seconds timeout);

}  // namespace quorate::cli
