// QueryClients sends the model's queries to random members, as stale or consistent reads, blocking or not. It
// implements two checkers:
// - `consul-index`: The model had the returned result at the returned index. Unless the read is stale, the index is at
//   least the query's index when the request was sent.
// - `consul-blocking`: A query blocks until its wait time expires or its member has a newer result, and no longer.
//
// Not thread-safe.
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

  // Sends one random query and checks its response.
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
