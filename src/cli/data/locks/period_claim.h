// Claims a period for `quorate locks run --once-per`. The key with the lock's name holds "START TOKEN": the start of
// the last claimed period in milliseconds since 1970, and the claimant's fencing token. The libraries' OncePer recipe
// uses the same record. Both functions block, and fail with kInvalidArgument if the key holds anything else.
#pragma once

#include <quorate/locks.h>

#include <chrono>
#include <string>

namespace quorate::cli {

// Returns true if neither the current period nor a later one is claimed.
quorate::Reply<bool> IsPeriodUnclaimed(quorate::Client& client, const std::string& name,
                                       std::chrono::milliseconds period);

// Claims the current period for the holder of `grant`. Returns false if an earlier holder has claimed it.
quorate::Reply<bool> ClaimPeriod(quorate::Client& client, const quorate::Grant& grant,
                                 std::chrono::milliseconds period);

}  // namespace quorate::cli
