// Ports: the real frontend::consul::Api on each life of each member, from its first request on. No partition parts a
// client from it: clients reach members that reach nobody else.
//
// Owned by Clients. Thread rule: one thread. An API runs only in tasks of its member, so it stands still and dies with
// it; what it was asked is then never answered.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "net/http/http_server.h"
#include "sim/world/cluster.h"

namespace quorate::sim::consul {

// In true nanoseconds, of what a member takes for so many milliseconds: its clock may be a twentieth fast.
inline std::uint64_t MinRealNs(std::uint64_t ms) {
  return ms * kMillisecond * 94 / 100;
}

class Frontends {
 public:
  using ResponseCallback = std::function<void(const net::HttpResponse&)>;

  Frontends(std::uint64_t seed, Cluster& cluster)
      : cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "consul ports")) {}

  // Of any member; the target is what follows /v1/. `blocked` is told when the query begins to wait as it arrives.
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
