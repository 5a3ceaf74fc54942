// CheckIdAge decides whether an id may still begin a transaction. It refuses an id that is so old that its outcome may
// already have been deleted, because a retry could then run the transaction twice. It also refuses ids from the future.
// The function may be called from any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "txn/sql/names.h"

namespace quorate::txn {

inline constexpr std::uint64_t kIdAgeMaxMs = 23 * 3'600'000;   // Recovery keeps outcomes for one hour longer.
inline constexpr std::uint64_t kIdClockSkewMaxMs = 3'600'000;  // How far the clock of the id's creator may be ahead.

inline Status CheckIdAge(const std::string& id, std::uint64_t now_ms) {
  const std::uint64_t id_time_ms = IdTimeMs(id).value_or(0);
  if (id_time_ms + kIdAgeMaxMs < now_ms)
    return Status::FailedPrecondition("transaction " + id + " is expired: what became of it is not known any more");
  if (id_time_ms > now_ms + kIdClockSkewMaxMs) return Status::InvalidArgument("the id " + id + " is of the future");
  return Status::Ok();
}

}  // namespace quorate::txn
