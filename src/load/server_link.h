// ServerLink is a ClusterConnection as the load generator needs it: it stays connected, and its short pauses hardly add
// to a measured outage. A call that ends with its connection is not repeated. It runs on the reactor's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "client/cluster_connection.h"
#include "client/etcd_client.h"

namespace quorate::cli {

class ServerLink final : public client::ClusterConnection {
 public:
  // After Connect, the event loop calls `on_ready` each time that the link has become usable.
  ServerLink(net::Reactor& reactor, const std::vector<client::Endpoint>& endpoints, std::size_t first,
             std::uint64_t connect_timeout_ns, std::function<void()> on_ready)
      : ClusterConnection(reactor, endpoints,
                          {.connect_timeout_ns = connect_timeout_ns,
                           .rotation = {.first = first, .pause_ns = 20 * kMillisecond},
                           .on_usable = [this, on_ready = std::move(on_ready)] {
                             ResetBackoff();
                             was_ever_ready_ = true;
                             on_ready();
                           }}) {}

  // Gives the member up. Several calls that time out together cause one failover.
  void MoveOn() {
    if (usable()) CloseAndFailOver();
  }
  bool was_ever_ready() const { return was_ever_ready_; }

 private:
  bool was_ever_ready_ = false;
};

}  // namespace quorate::cli
