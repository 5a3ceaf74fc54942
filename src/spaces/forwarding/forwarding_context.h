// ForwardingContext holds the dependencies and node-wide quotas that the backends and forwarding servers of all spaces
// share.
//
// Belongs to the main thread. The quota pools and `last_id` may be used from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "base/accounts.h"
#include "base/lifetime_guard.h"
#include "base/limits/capacity.h"
#include "base/time_units.h"
#include "coord/space/types.h"
#include "coord/space_provider.h"
#include "spaces/forwarding/fair_mux.h"
#include "spaces/replicas/quota_pool.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces::forwarding {

class ForwardingServer;

inline constexpr std::uint64_t kTickNs = 100 * kMillisecond;
// Charged for each request in addition to its size, so that a byte quota also limits the number of requests.
inline constexpr std::uint64_t kRequestOverheadBytes = 2048;

inline constexpr std::uint64_t kForwardedWatchBytes = 256;

struct ForwardingContext {
  SpaceContext& space_context;
  ReplicaSet& replicas;
  FairMux::Receiver& receiver;
  FairMux mux{space_context.router, Channel::kForwarding, space_context.node.executor, receiver};

  // Bytes of pending requests from this node's clients. Requests over the limit are rejected.
  QuotaPool request_pool{.size = 2 * BufferBytesMax(space_context.options.memory_limit_bytes, 128 << 20),
                         .guaranteed = 8 * kRequestOverheadBytes};
  // Bytes of pending proposals at this node's replicas, which may all replicate over the same link. Proposals over the
  // limit are queued, and their servers are listed in `quota_waiters`.
  QuotaPool proposal_pool{.size = 32 << 20, .guaranteed = 2 * kRequestOverheadBytes};
  QuotaPool watch_pool{.size = BufferBytesMax(space_context.options.memory_limit_bytes, kForwardedWatchBytes << 20) /
                               kForwardedWatchBytes,
                       .guaranteed = 16};  // Counts watches and lock waits.
  std::list<std::shared_ptr<ForwardingServer*>> quota_waiters = {};
  bool grant_scheduled = false;

  std::atomic<bool> draining = false;  // This node is stopping, so other nodes must use other replicas.
  std::atomic<std::uint64_t> last_id = 0;
  std::function<void(GroupId)> on_view = nullptr;
  std::function<std::vector<std::string>(const coord::Space&, const coord::MemberInfo& node)> address_resolver =
      nullptr;
  LifetimeGuard lifetime = {};
};

}  // namespace quorate::spaces::forwarding
