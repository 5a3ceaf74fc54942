// What the reports of `quorate bench` have in common. Used by its commands. Thread rule: plain functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/result.h"
#include "load/process_usage.h"
#include "toolkit/json.h"

namespace quorate::cli {

using ErrorCounts = std::map<std::string, std::uint64_t>;  // by kind

inline double Milliseconds(std::uint64_t nanoseconds) {
  return static_cast<double>(nanoseconds) / 1e6;
}

inline double Mebibytes(std::uint64_t bytes) {
  return static_cast<double>(bytes) / (1024.0 * 1024.0);
}

// Returns true if a retry of the request would fail in the same way, for example because it lacks a user.
inline bool IsPermanentError(const Status& status) {
  return status.code() == StatusCode::kInvalidArgument || status.code() == StatusCode::kPermissionDenied ||
         status.code() == StatusCode::kUnauthenticated;
}

inline std::uint64_t CountErrors(const ErrorCounts& errors) {
  std::uint64_t all = 0;
  for (const auto& [kind, count] : errors) all += count;
  return all;
}

inline JsonObject ErrorsToJson(const ErrorCounts& errors) {
  JsonObject out;
  for (const auto& [kind, count] : errors) out.Add(kind, count);
  return out;
}

}  // namespace quorate::cli
