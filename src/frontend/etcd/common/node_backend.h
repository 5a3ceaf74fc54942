// NodeBackend is the interface through which a frontend calls the services of its node, such as those for spaces,
// backups and cross-space transactions. Its counterpart for the state of one group is coord::Backend.
//
// The services run on the main thread, so requests and responses travel by value, as serialized protobuf messages.
// Call it on the frontend's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "coord/backend.h"
#include "coord/origin.h"

namespace quorate::frontend::etcd {

enum class NodeMethod : std::uint8_t;  // node_method.h

// The frontend fills in everything except `request` itself, so that a client cannot forge it.
struct NodeCall {
  NodeMethod method = {};
  std::string request;
  coord::RequestContext context;
  coord::Origin origin;
  GroupId space;            // The space in which the RPC arrived, and in which its token is valid.
  bool confined = false;    // If set, the call may reach no other space.
  std::string certificate;  // The client certificate's common name.
  bool is_from_gateway = false;
  std::uint64_t reserved_bytes = 0;  // Reserved on the connection for the response.
};

struct NodeResponse {
  std::string message;
  // If not zero, the service has not run the call, because its response would be large. The frontend reserves this many
  // bytes on the connection and calls again. Only the methods of cross-space transactions do this.
  std::uint64_t bytes_to_reserve = 0;
};

class NodeBackend {
 public:
  using Done = std::function<void(Result<NodeResponse>)>;

  virtual ~NodeBackend() = default;

  // Calls `done` once on the caller's thread, possibly before it returns. The frontend must have applied the method's
  // authorization rule (rpc_methods.h).
  virtual void Call(NodeCall call, Done done) = 0;
};

}  // namespace quorate::frontend::etcd
