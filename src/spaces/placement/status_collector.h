// Census: asks all nodes how their copies are, and passes on the wish that another should lead. Nothing is sent unless
// somebody wants to know, and no group is woken for it.
//
// Owned by Fleet. Thread rule: the home thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "spaces/replicas/replica_report.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

class StatusCollector final : private ChannelListener {
 public:
  StatusCollector(SpaceContext& context, ReplicaSet& replicas);
  ~StatusCollector() override;
  StatusCollector(const StatusCollector&) = delete;
  StatusCollector& operator=(const StatusCollector&) = delete;

  // `only` 0: of all spaces.
  std::vector<ReplicaReport> LocalReports(GroupId group_filter = {}) const;
  // Without the nodes that do not answer within a second. `done` may be called from inside.
  void Collect(GroupId group_filter, std::function<void(Reports)> done);
  // Whoever leads hands over, if it can.
  void RequestLeadershipTransfer(const coord::Space& space, ReplicaId node);

 private:
  struct Round {
    std::set<ReplicaId> pending_nodes;
    Reports reports;
    std::function<void(Reports)> done;
    env::TimerId timer = 0;
  };
  void OnFrame(ReplicaId node, Bytes body) override;
  void OnReports(ReplicaId node, std::uint64_t round, std::vector<ReplicaReport> reports);
  void TransferLeadership(GroupId group, ReplicaId node);
  void Finish(std::uint64_t round);

  SpaceContext& context_;
  ReplicaSet& replicas_;
  std::map<std::uint64_t, Round> rounds_;
  std::uint64_t last_round_ = 0;
};

}  // namespace quorate::spaces
