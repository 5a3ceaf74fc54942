// LocalReplicaTest extends ClusterTest for tests that edit the space table directly, restart nodes, or break replicas.
// ReplicaRepairer starts no moves, so a row stays as the test wrote it. Not thread-safe.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/cluster_testing.h"

namespace quorate::spaces {

// Forwards to a real machine, but halts at the next entry once `failure` is an error.
class HaltableMachine final : public replica::StateMachine {
 public:
  HaltableMachine(coord::Machine& real, const Status& failure) : real_(real), failure_(failure) {}
  bool Prepare(const consensus::Entry& entry, const std::function<void()>& ready) override {
    return failure_.ok() && real_.Prepare(entry, ready);
  }
  Status halted() const override { return failure_; }
  std::unique_ptr<replica::Outcome> Apply(const consensus::Entry& entry) override { return real_.Apply(entry); }
  LogIndex applied() const override { return real_.applied(); }
  LogIndex flushed() const override { return real_.flushed(); }
  std::shared_ptr<replica::SnapshotSource> OpenSnapshot() override { return real_.OpenSnapshot(); }
  std::unique_ptr<replica::SnapshotSink> BeginInstall(LogIndex last) override { return real_.BeginInstall(last); }
  void Stamp(std::string& command, std::uint64_t ns, std::int64_t wall) override { real_.Stamp(command, ns, wall); }
  void OnLeadership(const consensus::Leadership& now, std::uint64_t ns) override { real_.OnLeadership(now, ns); }
  std::uint64_t StateHash() const override { return real_.StateHash(); }

 private:
  coord::Machine& real_;
  const Status& failure_;
};

// Lists the events of a ReplicaSet, and counts the frequent ones.
struct ReplicaEventLog final : ReplicaSetObserver {
  void OnReplicaStarted(Replica&) override { text += "started "; }
  void OnWithdrawn(Replica&) override { text += "withdrawn "; }
  void OnReplicaStopping(Replica&) override { text += "stopping "; }
  void OnTableChanged() override { ++table_changes; }
  void OnApplied(Replica&) override { ++applies; }
  void OnActivity(Replica&) override { ++activations; }
  void OnReport(Replica&) override { ++reports; }
  std::string text;
  int table_changes = 0, applies = 0, activations = 0, reports = 0;
};

// The nodes refer to these members, which must therefore outlive ClusterTest.
class LocalReplicaHooks {
 public:
  void InstallHooks(SpaceManagerOptions& options) {
    options.linger_ns = 100 * kMillisecond;
    options.save_final_snapshot = [this](Replica&, Done done) { saves_.push_back(std::move(done)); };
    options.host.group.on_failure = [this](const Status& reason) { node_failure_ = reason; };
    options.observe = [this](const ReplicaSpec& spec, coord::Machine& machine) {
      return std::make_unique<HaltableMachine>(machine, failures_[spec.self]);
    };
  }

 protected:
  std::vector<Done> saves_;  // One callback for each final snapshot that was started.
  std::map<ReplicaId, Status> failures_;
  Status node_failure_;
  ReplicaEventLog events_;
};

class LocalReplicaTest : public LocalReplicaHooks, public ClusterTest {
 protected:
  explicit LocalReplicaTest(const TestNode::Configure& configure = nullptr)
      : ClusterTest([hooks = static_cast<LocalReplicaHooks*>(this), configure](SpaceManagerOptions& options) {
          hooks->InstallHooks(options);
          if (configure) configure(options);
        }) {
    coord::PlacementPolicy policy;
    policy.moves_at_once = 0;
    EXPECT_EQ(TextOf(PutRow(policy)), "ok");
  }

  SpaceContext& context(std::uint64_t n) { return node(n).manager->context(); }
  ReplicaSet& replicas(std::uint64_t n) { return node(n).manager->replicas(); }
  coord::Machine& machine(std::uint64_t n, GroupId group) { return replica(n, group)->HostUnchecked().machine(); }
  void RunMs(std::uint64_t ms) { RunFor(ms * kMillisecond); }
  bool Soon(const std::function<bool()>& condition) { return RunUntil(condition, 3 * kSecond); }
  static ReplicaId IdOn(std::uint64_t n, std::uint64_t generation = 1) {
    return coord::MakeReplicaId(NodeId(n), generation);
  }
  static std::string NodesOf(const std::vector<ReplicaId>& ids) {  // For example, "124".
    std::string text;
    for (const ReplicaId id : ids) text += std::to_string(coord::NodeTag(id).value);
    return text;
  }

  template <class Row>
  Status PutRow(const Row& changed) {
    const Reply<Status> reply;
    context(1).Put(changed, reply);
    return Wait(reply);
  }
  // Writes the next generation of the row of "a".
  void Place(std::vector<ReplicaId> desired, std::vector<ReplicaId> leaving, std::vector<ReplicaId> readers = {}) {
    coord::Space space = *row(a_);
    ++space.generation;
    space.desired = std::move(desired);
    space.leaving = std::move(leaving);
    space.readers = std::move(readers);
    EXPECT_EQ(TextOf(PutRow(space)), "ok");
  }
  void AddReaderOnNode4() {
    Place(row(a_)->desired, {}, {IdOn(4, 2)});
    ASSERT_TRUE(Soon([this] { return replica(4, a_) != nullptr && replica(4, a_)->IsSteady(); }));
  }
  void Delete(const std::string& name, bool force) {
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, name, force)), "ok");
  }
  void Flush(std::uint64_t n) { EXPECT_EQ(TextOf(Call(machine(n, a_), &coord::Machine::FlushAll)), "ok"); }

  // Leaves an intent in "a" that waits for the ledger's decision.
  void PrepareTransaction() {
    const std::string now = std::to_string(NsToMs(world_.WallNs())), id = now + "-1";
    const std::string entry = "begun=" + now + " limit=" + now + "0 databases=db";
    ASSERT_EQ(Put(5, coord::kSystemGroup, "quorate/dtx/t/" + id + "/01", entry), "ok");
    const Reply<Result<txn::TransactionResult>> prepared;
    node(5).transactions->Prepare(txn::LedgerEntryId{id}, {"", {{"a", a_, {{}, {PutOf("x", "v")}, {}}}}}, prepared);
    ASSERT_TRUE(Wait(prepared)->succeeded);
  }

  void KillAll() {
    world_.links.clear();
    for (TestNode& each : nodes_) each.Kill();
    world_.executor = {};
  }
  void BootAll() {
    for (TestNode& each : nodes_) EXPECT_EQ(TextOf(each.Boot()), "ok");
  }
  void ConnectAll() {
    for (std::uint64_t n = 1; n <= TestWorld::kNodes; ++n) {
      for (std::uint64_t peer = 1; peer < n; ++peer) Connect(n, peer);
    }
  }
};

}  // namespace quorate::spaces
