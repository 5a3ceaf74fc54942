// The services of one EtcdFrontend, in the order of what they need. Thread rule: the reactor's thread.
#pragma once

#include <memory>

#include "frontend/etcd/auth/auth_gate.h"
#include "frontend/etcd/auth/auth_service.h"
#include "frontend/etcd/calls/leader_monitor.h"
#include "frontend/etcd/calls/step_queue.h"
#include "frontend/etcd/cluster/cluster_service.h"
#include "frontend/etcd/cluster/maintenance_service.h"
#include "frontend/etcd/common/token_provider.h"
#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/http/http_endpoints.h"
#include "frontend/etcd/kv/kv_service.h"
#include "frontend/etcd/lease/lease_service.h"
#include "frontend/etcd/locks/locks_service.h"
#include "frontend/etcd/recipes/recipes_service.h"
#include "frontend/etcd/transactions/transactions_service.h"
#include "frontend/etcd/watch/watch_service.h"

namespace quorate::frontend::etcd {

std::unique_ptr<TokenProvider> MakeTokens(const Wiring& wiring);

struct Services {
  explicit Services(Wiring wiring_in) : wiring(std::move(wiring_in)) {}

  const Wiring wiring;
  const std::unique_ptr<TokenProvider> tokens = MakeTokens(wiring);
  AuthGate gate{wiring, *tokens};
  AuthService auth{wiring, *tokens};
  LeaderMonitor leader_monitor{wiring};
  const std::shared_ptr<StepQueue> steps = std::make_shared<StepQueue>(wiring.executor);
  KvService kv{wiring, *steps};
  LeaseService lease{wiring, leader_monitor};
  WatchService watch{wiring, leader_monitor};
  LocksService locks{wiring, leader_monitor};
  ClusterService cluster{wiring};
  MaintenanceService maintenance{wiring};
  HttpEndpoints http{wiring};
  // Set by EtcdFrontend, through which they call the others.
  std::unique_ptr<RecipesService> recipes;
  std::unique_ptr<TransactionsService> transactions;
};

}  // namespace quorate::frontend::etcd
