// Which ids may still begin a transaction: only those whose outcome, if they have one, cannot be forgotten yet.
//
// Asked by whoever begins one: the server's service, the client library, `quorate dtx run`. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "txn/sql/names.h"

namespace quorate::txn {

inline constexpr std::uint64_t kIdAgeMaxMs = 23 * 3'600'000;   // recovery keeps outcomes for an hour longer
inline constexpr std::uint64_t kIdClockSkewMaxMs = 3'600'000;  // by which the clock of who made it may be ahead

inline Status CheckIdAge(const std::string& id, std::uint64_t now_ms) {
  const std::uint64_t id_time_ms = IdTimeMs(id).value_or(0);
  if (id_time_ms + kIdAgeMaxMs < now_ms)
    return Status::FailedPrecondition("transaction " + id + " is expired: what became of it is not known any more");
  if (id_time_ms > now_ms + kIdClockSkewMaxMs) return Status::InvalidArgument("the id " + id + " is of the future");
  return Status::Ok();
}

}  // namespace quorate::txn
