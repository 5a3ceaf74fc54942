// Frontends runs the real frontend::consul::Api on simulated members. It creates one Api per incarnation, at the first
// request. Network partitions do not affect clients, so a client can reach an isolated member.
//
// An Api runs only in its member's tasks, so it pauses and crashes with the member. Requests in flight at a crash get
// no response. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "base/time_units.h"
#include "net/http/http_server.h"
#include "sim/world/cluster.h"

namespace quorate::sim::consul {

// Returns a lower bound, in real nanoseconds, for `ms` milliseconds on a member's clock, which may run 5% fast.
inline std::uint64_t MinRealNs(std::uint64_t ms) {
  return ms * kMillisecond * 94 / 100;
}

class Frontends {
 public:
  using ResponseCallback = std::function<void(const net::HttpResponse&)>;

  Frontends(std::uint64_t seed, Cluster& cluster)
      : cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "consul ports")) {}

  // Sends `request` to a random member, and drops it if that member is down. The request's target is the path after
  // /v1/. `on_blocked` runs if the request becomes a blocked query on arrival.
  void Send(const net::HttpRequest& request, const ResponseCallback& on_response = {},
            const std::function<void(Member&)>& on_blocked = {});
  Accounts AccountsOf(ReplicaId member) const;

 private:
  struct Frontend;
  Frontend& FrontendOf(Member& member);

  Cluster& cluster_;
  SeededRandom random_;
  std::map<ReplicaId, std::weak_ptr<Frontend>> frontends_;
};

}  // namespace quorate::sim::consul
