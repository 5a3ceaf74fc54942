// How etcdctl says that something went wrong, and its exit statuses. Thread rule: writes to standard error.
#pragma once

#include <string>

namespace quorate::cli::etcdctl {

inline constexpr int kExitError = 1;
inline constexpr int kExitBadConnection = 2;
inline constexpr int kExitInvalidInput = 3;
inline constexpr int kExitBadFeature = 4;
inline constexpr int kExitInterrupted = 5;
inline constexpr int kExitBadArguments = 128;

// Prints "Error: ..." behind what standard output has, and returns `exit`.
int ReportError(int exit, const std::string& reason);

}  // namespace quorate::cli::etcdctl
