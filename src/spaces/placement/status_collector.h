// StatusCollector fetches the status of replicas from all nodes, and delivers requests for leadership transfers. It
// sends messages only on demand, and collecting status does not wake a quiesced group.
//
// Runs on the main thread.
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

  // Returns the reports of this node's replicas. A `group_filter` of 0 selects all spaces but `default`.
  std::vector<ReplicaReport> LocalReports(GroupId group_filter = {}) const;
  // Collects the reports of all nodes that reply within a second. `done` may run before Collect returns.
  void Collect(GroupId group_filter, std::function<void(Reports)> done);
  // Asks the space's current leader to transfer leadership to `node`. This is best effort, and there is no reply.
  void RequestLeadershipTransfer(const coord::Space& space, NodeId node);

 private:
  struct Round {
    std::set<NodeId> pending_nodes;
    Reports reports;
    std::function<void(Reports)> done;
    env::TimerId timer = 0;
  };
  void OnFrame(NodeId node, Bytes body) override;
  void OnReports(NodeId node, std::uint64_t round, std::vector<ReplicaReport> reports);
  void TransferLeadership(GroupId group, NodeId node);
  void Finish(std::uint64_t round);

  SpaceContext& context_;
  ReplicaSet& replicas_;
  std::map<std::uint64_t, Round> rounds_;
  std::uint64_t last_round_ = 0;
};

}  // namespace quorate::spaces
