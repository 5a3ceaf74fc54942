// RemoteStore: opens calls of KV on an etcd, or on another Quorate, as EtcdFrontend opens its own (OpenCall): what
// TransactionsService needs where the store is somewhere else.
//
// Used by `quorate dtx serve`. Thread rule: the reactor's thread. One connection, to the member that answers; the
// caller's token goes along. Invariant: a request that a member may have seen is not sent to another one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "env/executor.h"
#include "env/posix/tls_context.h"
#include "net/client/grpc_client.h"
#include "net/http/grpc_server.h"

namespace quorate::server {

struct StoreAddress {
  std::string host;
  std::uint16_t port = 0;
  std::shared_ptr<env::TlsContext> tls;  // null: without
};

class RemoteStore {
 public:
  RemoteStore(net::Reactor& reactor, env::Executor& executor, std::vector<StoreAddress> addresses);
  RemoteStore(const RemoteStore&) = delete;
  RemoteStore& operator=(const RemoteStore&) = delete;
  ~RemoteStore();  // after all calls

  // Unary methods only.
  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);

 private:
  class Call;     // of the one who asked
  class Request;  // on its way, which may outlive that

  void Send(std::shared_ptr<Request> request);
  void Connect();
  void OnState(net::ChannelState state, const Status& reason);

  env::Executor& executor_;
  const std::vector<StoreAddress> addresses_;
  std::size_t address_index_ = 0;
  bool may_connect_ = true;                       // no connection is being made, open, or about to be told closed
  std::deque<std::shared_ptr<Request>> waiting_;  // for the connection
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
  std::unique_ptr<net::GrpcChannel> channel_;  // first to go: it ends what is open
};

}  // namespace quorate::server
