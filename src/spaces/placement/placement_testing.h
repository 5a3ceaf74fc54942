// PlacementFixture is a ClusterTest with short ways to change the member table, the policy and the rows of spaces.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/cluster_testing.h"

namespace quorate::spaces {

class PlacementFixture : public ClusterTest {
 protected:
  using ClusterTest::ClusterTest;
  using Phase = coord::Space::Phase;

  static void WithWorkers(SpaceManagerOptions& options) { options.has_workers = true; }
  SpaceContext& context() { return node(1).manager->context(); }
  void ApplyToSystemGroup(coord::CommandBody body) {
    const Reply<Status> reply;
    ProposeAsServer(node(1).system->backend(), std::move(body), reply);
    EXPECT_EQ(TextOf(Wait(reply)), "ok");
  }
  void EditPolicy(const std::function<void(coord::PlacementPolicy&)>& edit) {
    const auto change = [edit](coord::PlacementPolicy& policy, const Nodes&) {
      edit(policy);
      return Status();
    };
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::SetPolicy, change)), "ok");
  }
  std::string EditSpace(const std::string& name, const std::function<void(coord::Space&)>& edit) {
    return TextOf(Call(admin(), &SpaceAdmin::Update, name, [edit](coord::Space& space) {
      edit(space);
      return Status();
    }));
  }
  // Removes "a" and keeps the nodes from following the table, so that no replica changes a row.
  void StopReplicas() {
    for (TestNode& each : nodes_) each.manager->replicas().Stop(0, [] {});
    EXPECT_EQ(TextOf(Call(context(), &SpaceContext::Erase, *row(a_))), "ok");
  }
  static std::vector<ReplicaId> ReplicasOn(std::string_view digits) {
    std::vector<ReplicaId> replicas;
    for (const char digit : digits) replicas.push_back(coord::MakeReplicaId(NodeId(digit - '0'), 1));
    return replicas;
  }
  // Writes a row without validation. Each digit of `nodes` names a node, and 9 stands for a removed node.
  GroupId AddRow(const std::string& name, std::string_view nodes, Phase phase = Phase::kServing,
                 const std::function<void(coord::Space&)>& edit = nullptr) {
    coord::Space space = SpaceOn(name, {});
    space.group = last_group_ = last_group_.Next();
    space.phase = phase;
    space.replica_count = nodes.size();
    space.generation = 1;
    space.initial_voters = space.voters = space.desired = ReplicasOn(nodes);
    if (edit) edit(space);
    const Reply<Status> reply;
    context().Put(std::move(space), reply);
    EXPECT_EQ(TextOf(Wait(reply)), "ok");
    return last_group_;
  }
  // Replaces the cluster with a new one in which n5 is not in the member table, and has no links yet.
  void StartOverWithoutN5() {
    nodes_.clear();
    world_ = TestWorld();
    world_.founders = 4;
    for (std::uint64_t n = 1; n <= TestWorld::kNodes; ++n) {
      nodes_.emplace_back(world_, ReplicaId(n), nullptr);
      for (std::uint64_t peer = 1; peer < n && n != 5; ++peer) Connect(n, peer);
    }
    RunFor(kSecond);
    for (TestNode& each : nodes_) each.system->group().TransferLeadership(ReplicaId(1), 0, [](replica::Fate) {});
    RunFor(100 * kMillisecond);
  }

  GroupId last_group_ = coord::kSystemGroup;
};

}  // namespace quorate::spaces
