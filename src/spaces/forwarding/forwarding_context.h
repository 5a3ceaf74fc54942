// Commons: what the backends and desks of all spaces have of their node, and the bounds that they share (share.h).
//
// Owned by Backends. Thread rule: the home thread; pools and ids are for all.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "base/accounts.h"
#include "coord/space/types.h"
#include "coord/space_provider.h"
#include "spaces/forwarding/fair_mux.h"
#include "spaces/replicas/quota_pool.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces::forwarding {

class ForwardingServer;

inline constexpr std::uint64_t kTickNs = 100'000'000;
inline constexpr std::uint64_t kRequestOverheadBytes =
    2048;  // what one weighs besides its own: so their number is bounded too

struct ForwardingContext {
  SpaceContext& space_context;
  ReplicaSet& replicas;
  FairMux::Receiver& receiver;
  FairMux mux{space_context.router, Channel::kForwarding, space_context.node.executor, receiver};

  QuotaPool request_pool{.size = 256 << 20,
                         .guaranteed = 8 * kRequestOverheadBytes};  // by this node's clients; more is refused
  // With this node's copies, which may all send it over one link; more waits, at the desks in `hungry`.
  QuotaPool proposal_pool{.size = 32 << 20, .guaranteed = 2 * kRequestOverheadBytes};
  QuotaPool watch_pool{.size = 1 << 20, .guaranteed = 16};  // and waits for tickets
  std::list<std::shared_ptr<ForwardingServer*>> quota_waiters = {};
  bool grant_scheduled = false;

  std::atomic<std::uint64_t> last_id = 0;
  std::function<void(GroupId)> on_view = nullptr;
  std::function<std::vector<std::string>(const coord::Space&, const coord::MemberInfo& node)> address_resolver =
      nullptr;
  std::shared_ptr<const bool> alive = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces::forwarding
