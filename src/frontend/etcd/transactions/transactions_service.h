// quorate.v1.Transactions: the outcomes of transactions over databases and keys, each taken by one transaction of the
// store (txn/sql/ledger.h).
//
// Used by EtcdFrontend, and by `quorate dtx serve` beside an etcd. Thread rule: the reactor's thread. All is done by
// calls of KV in the caller's name (LocalCall): who may write below quorate/dtx/ may use it, and the program's own keys
// are judged as in any transaction. An answer that is lost is not asked for again here: the caller does, and nothing
// changes by it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "dtx/system_util.h"
#include "env/executor.h"
#include "env/random.h"
#include "frontend/etcd/calls/local_call.h"
#include "net/http/grpc_server.h"
#include "txn/sql/ledger.h"

namespace quorate::frontend::etcd {

inline constexpr std::uint64_t kTransactionLimitMs = 30'000;  // unless Begin names another one

class TransactionsService {
 public:
  TransactionsService(env::Executor& executor, env::Random& random, OpenCall open,
                      std::function<std::uint64_t()> wall_ms = dtx::WallMs);

  // By "/quorate.v1.Transactions/Begin" and its like; null: there is no such method.
  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenBegin(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenDecide(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenAbort(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenGet(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenList(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenResolve(net::ServerCall& call);

  // For the calls.
  env::Executor& executor() const { return executor_; }
  env::Random& random() const { return random_; }
  const OpenCall& open() const { return open_; }
  std::uint64_t now_ms() const { return wall_ms_(); }
  std::optional<txn::LedgerIdentity>& identity() {
    return identity_;
  }  // as last read; a call that finds it old says so

 private:
  env::Executor& executor_;
  env::Random& random_;
  const OpenCall open_;
  const std::function<std::uint64_t()> wall_ms_;
  std::optional<txn::LedgerIdentity> identity_;
};

}  // namespace quorate::frontend::etcd
