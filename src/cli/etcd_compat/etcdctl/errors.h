// Defines etcdctl's exit statuses and its error output.
#pragma once

#include <string>

namespace quorate::cli::etcdctl {

inline constexpr int kExitError = 1;
inline constexpr int kExitBadConnection = 2;
inline constexpr int kExitInvalidInput = 3;
inline constexpr int kExitBadFeature = 4;
inline constexpr int kExitInterrupted = 5;
inline constexpr int kExitBadArguments = 128;

// Flushes standard output, prints "Error: ..." to standard error, and returns `exit`.
int ReportError(int exit, const std::string& reason);

}  // namespace quorate::cli::etcdctl
