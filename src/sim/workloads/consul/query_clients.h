// Readers: ask any member the model's questions, stale or not, blocking or not, and judge what they are told.
//
//  consul-index     An answer and its index are a pair that the model has had; unless stale, no older than when it was
//  asked. consul-blocking  A query stays blocked until its time is up or its member has a newer answer, and no longer.
//
// Owned by Clients. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <memory>

#include "sim/checkers/consul_model.h"
#include "sim/workloads/consul/frontends.h"

namespace quorate::sim::consul {

class QueryClients {
 public:
  QueryClients(Cluster& cluster, Frontends& frontends, SeededRandom& random)
      : cluster_(cluster), frontends_(frontends), random_(random) {}

  void Read();
  std::uint64_t responses() const { return responses_; }

 private:
  struct Query;
  void CheckResponse(const Query& query, const net::HttpResponse& response);
  void MonitorBlockedQuery(const std::shared_ptr<Query>& query, Member& member);
  const ConsulModel& model() const { return cluster_.monitor().model().consul(); }

  Cluster& cluster_;
  Frontends& frontends_;
  SeededRandom& random_;
  std::uint64_t responses_ = 0;
};

}  // namespace quorate::sim::consul
