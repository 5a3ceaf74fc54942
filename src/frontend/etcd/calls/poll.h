// Lets a call wait for a group's background work. It polls, so that the group need not remember the call while it moves
// to another thread, or while a snapshot replaces its state. Runs on the frontend's thread.
#pragma once

#include <cstdint>
#include <functional>

#include "base/time_units.h"
#include "coord/query.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

// Repeats `query` until its answer is zero, and then calls `done`. It stops if the query fails or the call has ended.
inline void PollUntilDone(const Wiring& wiring, const coord::Query& query, const Reply& reply,
                          const std::function<void()>& done) {
  constexpr std::uint64_t kPollIntervalNs = 10 * kMillisecond;
  const auto on_answer = [&wiring, query, reply, done](std::uint64_t is_pending, Revision) {
    if (is_pending == 0) {
      done();
      return;
    }

    // The frontend outlives only the calls that are open.
    wiring.executor.After(kPollIntervalNs, [&wiring, query, reply, done] {
      if (reply.live()) PollUntilDone(wiring, query, reply, done);
    });
  };
  ReadThen<std::uint64_t>(wiring.backend, coord::Query(query), reply, on_answer);
}

}  // namespace quorate::frontend::etcd
