// RemoteStore forwards KV calls to a remote etcd or Quorate cluster. It gives TransactionsService the same interface as
// a local EtcdFrontend (OpenCall). It runs on the reactor's thread.
//
// RemoteStore forwards the caller's auth token. A request that a member may have executed is never resent.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "client/cluster_connection.h"
#include "client/endpoint.h"
#include "net/http/grpc_server.h"

namespace quorate::server {

class RemoteStore {
 public:
  // The peer of calls that this process makes itself. All other calls are marked as forwarded.
  static constexpr char kOwnPeer[] = "this process";

  RemoteStore(net::Reactor& reactor, std::vector<client::Endpoint> members);

  // Unary methods only. All calls must end before the store is destroyed.
  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);

 private:
  client::ClusterConnection connection_;
};

}  // namespace quorate::server
