// RemoteStore forwards KV calls to a remote etcd or Quorate cluster. It gives TransactionsService the same interface as
// a local EtcdFrontend (OpenCall). It runs on the reactor's thread.
//
// RemoteStore keeps one connection, fails over to the next member when that closes, and forwards the caller's auth
// token. A request that a member may have executed is never resent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/lifetime_guard.h"
#include "env/executor.h"
#include "env/posix/tls_context.h"
#include "net/client/grpc_client.h"
#include "net/http/grpc_server.h"

namespace quorate::server {

struct StoreAddress {
  std::string host;
  std::uint16_t port = 0;
  std::shared_ptr<env::TlsContext> tls;  // Null means plaintext.
};

class RemoteStore {
 public:
  // The peer of calls that this process makes itself. All other calls are marked as forwarded.
  static constexpr char kOwnPeer[] = "this process";

  RemoteStore(net::Reactor& reactor, env::Executor& executor, std::vector<StoreAddress> addresses);
  RemoteStore(const RemoteStore&) = delete;
  RemoteStore& operator=(const RemoteStore&) = delete;
  ~RemoteStore();  // REQUIRES that all calls have ended.

  // Unary methods only.
  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);

 private:
  class Call;     // Handles the incoming call.
  class Request;  // The outgoing request. It may outlive its Call.

  void Send(std::shared_ptr<Request> request);
  void Connect();
  void OnState(net::ChannelState state, const Status& reason);

  env::Executor& executor_;
  const std::vector<StoreAddress> addresses_;
  std::size_t address_index_ = 0;
  bool may_connect_ = true;                       // False from Connect until the channel reports kClosed.
  std::deque<std::shared_ptr<Request>> waiting_;  // Requests that wait for a connection.
  LifetimeGuard lifetime_;
  std::unique_ptr<net::GrpcChannel> channel_;  // Destroyed first, because that ends the open requests.
};

}  // namespace quorate::server
