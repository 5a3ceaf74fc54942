// What the parts of a transaction will answer, told before anything is read: as with a plain request, a large answer is
// made only when its connection has room for it.
//
// For AcrossService. Thread rule: the home thread.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "coord/space_provider.h"
#include "txn/cross_space/transaction.h"

namespace quorate::server {

// About how many bytes, rather more; of a space that does not tell in time, none. `parts` are not looked at any more
// once `done` is called, which is from inside unless a part reads at another node. Fails if a space refuses to visit
// all the ranges of its part in one request, as it would for a plain transaction.
void EstimateResponseBytes(coord::SpaceProvider& spaces, const std::vector<txn::Part>& parts, std::uint64_t deadline_ns,
                           std::function<void(Result<std::uint64_t>)> done);

}  // namespace quorate::server
