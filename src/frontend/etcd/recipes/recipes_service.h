// v3lockpb.Lock and v3electionpb.Election: etcd's locks and elections for clients that have no concurrency package.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread. All is done by calls of KV, Lease and Watch in the caller's
// name (LocalCall), so what the caller may not do there is refused here. Errors have etcd's texts and, as its, the code
// UNKNOWN.
#pragma once

#include <memory>
#include <unordered_map>

#include "env/executor.h"
#include "frontend/etcd/calls/local_call.h"
#include "frontend/etcd/recipes/acquisition.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

class RecipesService {
 public:
  RecipesService(env::Executor& executor, OpenCall open) : executor_(executor), open_(std::move(open)) {}

  std::unique_ptr<net::CallHandler> OpenLock(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenUnlock(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenCampaign(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenProclaim(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenLeader(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenObserve(net::ServerCall& call);
  std::unique_ptr<net::CallHandler> OpenResign(net::ServerCall& call);

  // Begins one, which lives until it is over.
  Acquisition* Acquire(std::shared_ptr<const Caller> caller, Acquisition::Want want, Acquisition::Done done);
  env::Executor& executor() const { return executor_; }
  const OpenCall& open() const { return open_; }
  std::size_t acquisitions() const { return acquisitions_.size(); }

 private:
  env::Executor& executor_;
  const OpenCall open_;
  std::unordered_map<Acquisition*, std::unique_ptr<Acquisition>> acquisitions_;
};

}  // namespace quorate::frontend::etcd
