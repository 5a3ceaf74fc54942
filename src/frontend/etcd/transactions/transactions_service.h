// TransactionsService implements the methods of quorate.v1.Transactions that record the outcome of a transaction over
// SQL databases and keys. Each outcome is decided by a single KV transaction on the ledger (txn/sql/ledger.h). The
// service runs in EtcdFrontend, and in `quorate dtx serve` in front of an etcd cluster.
//
// The service only makes KV calls with the caller's credentials (LocalCall). So any user who may write below
// quorate/dtx/ may use it, and the application's own keys are authorized as in any transaction. The service does not
// retry a KV call whose response is lost. The client retries instead, which is safe.
//
// Not thread-safe: runs on the thread of its frontend.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "env/executor.h"
#include "env/posix/posix_clock.h"
#include "env/random.h"
#include "frontend/etcd/calls/local_call.h"
#include "net/http/grpc_server.h"
#include "txn/sql/ledger.h"

namespace quorate::frontend::etcd {

inline constexpr std::uint64_t kTransactionLimitMs = 30'000;  // The default for Begin's `limit_ms`.

class TransactionsService {
 public:
  TransactionsService(env::Executor& executor, env::Random& random, OpenCall open,
                      std::function<std::uint64_t()> wall_ms = env::WallMs);

  // Opens a method by its path, such as "/quorate.v1.Transactions/Begin". Returns null for an unknown method.
  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenBegin(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenDecide(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenAbort(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenGet(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenList(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenResolve(net::ServerCall& call);

  // Accessors for the call handlers.
  env::Executor& executor() const { return executor_; }
  env::Random& random() const { return random_; }
  const OpenCall& open() const { return open_; }
  std::uint64_t now_ms() const { return wall_ms_(); }
  // The cached identity of the ledger. A call that finds it stale resets it.
  std::optional<txn::LedgerIdentity>& identity() { return identity_; }

 private:
  env::Executor& executor_;
  env::Random& random_;
  const OpenCall open_;
  const std::function<std::uint64_t()> wall_ms_;
  std::optional<txn::LedgerIdentity> identity_;
};

}  // namespace quorate::frontend::etcd
