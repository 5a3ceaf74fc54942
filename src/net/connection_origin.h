// Entrance: the way by which a connection came in, for services that answer differently by it.
//
// Made by Listener. Thread rule: the connection's; an Address is read by all.
#pragma once

#include <atomic>
#include <memory>
#include <string>

namespace quorate::net {

struct ListenAddress {  // of Listener::Add
  std::string label;
  std::atomic<bool> removed = false;
};

struct ConnectionOrigin {
  std::shared_ptr<const ListenAddress> address = nullptr;  // null: one of Listener::Bind
  std::string server_name = {};                            // that the client has named in TLS
  std::shared_ptr<const void> connection_slot =
      nullptr;  // among the listener's connections, of one that it does not serve
};

}  // namespace quorate::net
