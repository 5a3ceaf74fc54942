// ConnectionOrigin describes how a connection arrived, for services whose behavior depends on the listen address or the
// TLS server name. It belongs to the connection's thread. A ListenAddress may be read from any thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>

namespace quorate::net {

// An address that was added with Listener::Add.
struct ListenAddress {
  std::string label;
  std::atomic<bool> removed = false;
};

struct ConnectionOrigin {
  std::shared_ptr<const ListenAddress> address = nullptr;  // Null for addresses from Listener::Bind.
  std::string server_name = {};                            // The name that the client sent with TLS SNI.
  // Keeps a connection that the listener has handed off counted against the listener's connection limit.
  std::shared_ptr<const void> connection_slot = nullptr;
};

}  // namespace quorate::net
