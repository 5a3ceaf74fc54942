// Estimates the response size of a cross-space transaction before it runs. As for an ordinary request, a large response
// is built only after its connection has reserved buffer space for it.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "coord/space_provider.h"
#include "txn/cross_space/transaction.h"

namespace quorate::server {

// Calls `done` with an estimate that errs on the high side. Stored data counts as zero for a space that does not answer
// by the deadline. Fails if a space refuses to visit all the ranges of its part in one request, as it would for an
// ordinary transaction.
//
// `done` may run before this function returns. `parts` is not accessed once `done` has been called.
void EstimateResponseBytes(coord::SpaceProvider& spaces, const std::vector<txn::Part>& parts, std::uint64_t deadline_ns,
                           std::function<void(Result<std::uint64_t>)> done);

}  // namespace quorate::server
