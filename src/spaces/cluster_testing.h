// ClusterTest is a test fixture that runs five nodes, n1 to n5, in one thread under a manual clock. Each node has the
// real log, system group and components of spaces/, on a disk and a store in memory. A frame takes one millisecond.
//
// Unlike the simulator, the fixture injects no random faults, so tests can assert exact results. At the start, n1 leads
// the system group and the space "a", whose replicas are on n1, n2 and n3. Not thread-safe.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/time_units.h"
#include "env/disk_testing.h"
#include "env/memory_disk.h"
#include "replica/snapshot_directory.h"
#include "spaces/manager/space_manager.h"
#include "spaces/manager/space_restorer.h"
#include "spaces/replicas/peer_router_testing.h"
#include "spaces/replicas/replica_auditor.h"
#include "spaces/space_backends.h"
#include "spaces/txn/transaction_manager.h"
#include "store/engine_memory/memory_engine.h"
#include "store/engine_memory/memory_store.h"
#include "wal/log.h"

namespace quorate::spaces {

// A callback that stores its argument. All copies share the stored value.
template <class T>
struct Reply {
  void operator()(T result) const { stored->emplace(std::move(result)); }
  bool ready() const { return stored->has_value(); }
  std::shared_ptr<std::optional<T>> stored = std::make_shared<std::optional<T>>();
};

inline std::string TextOf(const Status& status) {
  return status.ok() ? "ok" : status.message();
}

// What the nodes of a ClusterTest share: time, randomness and the network.
struct TestWorld final : env::Clock, env::Random {
  static constexpr std::uint64_t kNodes = 5;
  using Link = std::pair<std::uint64_t, std::uint64_t>;  // The sender and the receiver.

  std::uint64_t MonotonicNs() const override { return now_ns; }
  std::int64_t WallNs() const override { return static_cast<std::int64_t>(1'700'000'000 * kSecond + now_ns); }
  std::uint64_t Next() override { return generator(); }

  std::uint64_t now_ns = kSecond;
  std::uint64_t founders = kNodes;  // The first so many nodes are entered into the member table.
  std::mt19937_64 generator{1};
  env::ManualExecutor executor, worker;
  std::map<Link, std::deque<Bytes>> links;  // The links that are up, with their frames in flight.
  std::set<Link> stalled;                   // These links keep their frames until they are removed from this set.
  std::map<std::string, int> frames_sent;   // By the first two bytes, which name the channel.
};

struct TestNode final : env::Transport {
  using Configure = std::function<void(SpaceManagerOptions&)>;

  TestNode(TestWorld& shared, ReplicaId self, Configure configure_spaces)
      : world(shared), id(self), configure(std::move(configure_spaces)) {
    EXPECT_EQ(TextOf(Boot()), "ok");
  }
  // Starts the node from its disk and its store, without links. Returns the result of ReplicaSet::Open.
  Status Boot() {
    engine.emplace(system_rows, world.executor);
    wal::LogOptions log_options;
    log_options.identity = {ClusterId(7), id, consensus::Protocol::kRaft};
    log_options.segment_bytes = 64 << 10;
    log = *wal::Log::Open(disk, world.executor, log_options);
    EXPECT_TRUE(replica::PrepareSnapshotDirectory(disk).ok());
    host::HostOptions options;
    options.cluster = ClusterId(7);
    options.group.core.self = id;
    options.group.core.seed = world.Next();
    for (ReplicaId member(1); member.value <= TestWorld::kNodes; member = member.Next()) {
      const std::string name = std::string("n").append(std::to_string(member.value));
      options.startup_members.push_back({member, name, {"http://" + name + ":2380"}, {}, false});
      options.group.core.initial.voters.push_back(member);
      if (member == id) options.self = {id, name, options.startup_members.back().peer_urls, {}};
    }
    options.startup_members.resize(world.founders);
    peers.emplace(id, options.group);
    const host::NodeServices services{*log, *this, disk, world.executor, world};
    system = *host::GroupHost::Start(options, services.ForSystemGroup(), Hooks(), coord::Machine::Make({}, *engine));
    SpaceManagerOptions space_options = OptionsForSpaces(options);
    if (configure) configure(space_options);
    peer_feature_level = space_options.host.feature_level_max;
    manager.emplace(space_options, services, store, world, *system);
    backends.emplace(*manager);
    transactions.emplace(*manager, *backends);
    auditor.emplace(manager->context(), manager->replicas(), "test", [](GroupId, const HashComparison&) {});
    restorer.emplace(*manager);
    RETURN_IF_ERROR(manager->replicas().Open());
    router().Start(system->group());
    return {};
  }
  // The caller must discard the tasks that the node has left on the executors.
  void Kill() {
    open_backends.clear();
    restorer.reset();
    auditor.reset();
    transactions.reset();
    backends.reset();
    manager.reset();
    system.reset();
    log.reset();
    disk.Crash(env::Survival::kEverything);
  }
  host::HostHooks Hooks() {
    host::HostHooks hooks;
    hooks.peers = &*peers;
    hooks.max_feature_level = [this](ReplicaId) { return peer_feature_level; };
    hooks.on_applied = hooks.on_caught_up = [this] { manager->OnApplied(); };
    hooks.periodic_tasks = [this] {
      manager->Tick();
      auditor->Tick();
      restorer->Tick();
    };
    return hooks;
  }
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId peer, Bytes frame) override {
    ++world.frames_sent[std::string(frame.view().substr(0, 2))];
    const auto link = world.links.find({id.value, peer.value});
    if (link != world.links.end()) link->second.push_back(std::move(frame));
  }
  PeerRouter& router() { return manager->context().router; }

  TestWorld& world;
  const ReplicaId id;
  const Configure configure;
  std::uint32_t peer_feature_level = coord::kFeatureLevelMax;  // The level that the node's peers seem to support.
  Status store_status;                                         // The result of each write to the store of the spaces.
  env::MemoryDisk disk{world.executor, 1};
  std::unique_ptr<wal::Log> log;
  store::MemoryStorage system_rows;
  store::MemoryStorages space_rows;
  std::optional<store::MemoryEngine> engine;
  store::MemoryStore store{
      space_rows, world.executor, {{}, [this](const store::EngineBatch&) { return store_status; }, {}, {}}};
  std::optional<host::PeerTable> peers;
  std::unique_ptr<host::GroupHost> system;
  std::optional<SpaceManager> manager;
  std::optional<SpaceBackends> backends;
  std::optional<TransactionManager> transactions;
  std::optional<ReplicaAuditor> auditor;
  std::optional<SpaceRestorer> restorer;
  std::map<GroupId, std::shared_ptr<coord::Backend>> open_backends;
};

class ClusterTest : public testing::Test {
 protected:
  explicit ClusterTest(const TestNode::Configure& configure = nullptr) {
    for (std::uint64_t n = 1; n <= TestWorld::kNodes; ++n) nodes_.emplace_back(world_, ReplicaId(n), configure);
    for (std::uint64_t n = 1; n <= TestWorld::kNodes; ++n) {
      for (std::uint64_t peer = 1; peer < n; ++peer) Connect(n, peer);
    }
    RunFor(kSecond);
    for (TestNode& each : nodes_) each.system->group().TransferLeadership(ReplicaId(1), 0, [](replica::Fate) {});
    RunFor(100 * kMillisecond);
    a_ = CreateSpace("a", {"n1", "n2", "n3"});
  }

  TestNode& node(std::uint64_t n) { return nodes_.at(n - 1); }
  SpaceAdmin& admin() { return node(1).manager->admin(); }
  const coord::Space* row(GroupId group) { return node(1).manager->context().table().Find(group); }
  Replica* replica(std::uint64_t n, GroupId group) { return node(n).manager->replicas().Find(group); }
  coord::Backend& backend(std::uint64_t n, GroupId group) {
    std::shared_ptr<coord::Backend>& open = node(n).open_backends[group];
    if (!open) open = node(n).backends->Find(group);
    return *open;
  }

  // ---- Time and the network

  void RunFor(std::uint64_t ns) {
    for (const std::uint64_t end_ns = world_.now_ns + ns; world_.now_ns < end_ns;) {
      world_.now_ns += kMillisecond;
      for (auto& [link, frames] : world_.links) {
        for (; !frames.empty() && !world_.stalled.contains(link); frames.pop_front())
          node(link.second).router().OnFrame(ReplicaId(link.first), LinkId(1), frames.front());
      }
      world_.executor.RunFor(kMillisecond);
      world_.worker.RunFor(kMillisecond);
    }
  }
  bool RunUntil(const std::function<bool()>& condition, std::uint64_t limit_ns = 20 * kSecond) {
    for (const std::uint64_t end_ns = world_.now_ns + limit_ns; !condition() && world_.now_ns < end_ns;)
      RunFor(kMillisecond);
    return condition();
  }
  // Throws, and so fails the test, if the reply does not arrive.
  template <class T>
  T Wait(const Reply<T>& reply) {
    RunUntil([&reply] { return reply.ready(); });
    return std::move(reply.stored->value());
  }
  // Calls `method` with `arguments` and a callback, and returns what the callback receives.
  template <class T = Status, class Object, class Method, class... Arguments>
  T Call(Object& object, Method method, Arguments... arguments) {
    const Reply<T> reply;
    if constexpr (std::is_invocable_v<Method, decltype(object), Arguments..., Reply<T>>) {
      (object.*method)(std::move(arguments)..., reply);
    } else {
      (object.*method)(std::move(arguments)..., reply, OptionalOrigin());
    }
    return Wait(reply);
  }
  void Connect(std::uint64_t n, std::uint64_t peer) {
    world_.links[{n, peer}] = world_.links[{peer, n}] = {};
    node(n).router().OnLinkUp(ReplicaId(peer), LinkId(1), node(peer).log->incarnation());
    node(peer).router().OnLinkUp(ReplicaId(n), LinkId(1), node(n).log->incarnation());
  }
  void Disconnect(std::uint64_t n, const std::vector<std::uint64_t>& peers) {
    for (const std::uint64_t peer : peers) {
      for (const TestWorld::Link& link : {TestWorld::Link(n, peer), TestWorld::Link(peer, n)}) {
        world_.links.erase(link);
        node(link.first).router().OnLinkDown(ReplicaId(link.second), LinkId(1));
      }
    }
  }
  int FramesSent(Channel channel) { return world_.frames_sent[PeerRouter::NewFrame(channel).str()]; }

  // ---- Spaces and keys

  static coord::Space SpaceOn(std::string name, std::vector<std::string> nodes) {
    coord::Space space;
    space.name = std::move(name);
    space.nodes = std::move(nodes);
    return space;
  }
  // The first of `nodes` becomes the leader.
  GroupId CreateSpace(const std::string& name, const std::vector<std::string>& nodes) {
    const GroupId group = *Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, SpaceOn(name, nodes));
    RunFor(kSecond);
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, name, nodes.front())), "ok");
    RunFor(200 * kMillisecond);
    return group;
  }
  coord::RequestContext Within(std::uint64_t ns) const { return {world_.now_ns + ns, {}}; }
  Result<coord::CommandOutcome> Propose(std::uint64_t n, GroupId group, coord::CommandBody body,
                                        const coord::RequestContext& context = {}) {
    return Call<Result<coord::CommandOutcome>>(backend(n, group), &coord::Backend::Propose, context,
                                               coord::Command{{}, std::move(body)});
  }
  static coord::PutRequest PutOf(std::string key, std::string value) {
    return {std::move(key), Bytes(std::move(value))};
  }
  // Returns "ok" or the error.
  std::string Put(std::uint64_t n, GroupId group, std::string key, std::string value) {
    const Result<coord::CommandOutcome> outcome = Propose(n, group, PutOf(std::move(key), std::move(value)));
    return TextOf(outcome.ok() ? outcome->status : outcome.status());
  }
  Result<coord::Answer> Read(std::uint64_t n, GroupId group, coord::Query query) {
    return Call<Result<coord::Answer>>(backend(n, group), &coord::Backend::Read, coord::RequestContext(),
                                       std::move(query));
  }
  static coord::Query RangeOf(std::string key) { return coord::RangeQuery{{std::move(key), ""}, {}}; }
  // Returns the value, "absent" or the error.
  static std::string ValueOf(const Result<coord::Answer>& answer) {
    if (!answer.ok()) return answer.status().message();
    const std::vector<store::KeyValue>& kvs = std::get<coord::RangeAnswer>(answer->body).range.kvs;
    return kvs.empty() ? "absent" : kvs.front().value.ToString();
  }
  std::string Get(std::uint64_t n, GroupId group, std::string key) {  // Linearizable.
    const Status barrier = Call(backend(n, group), &coord::Backend::ReadBarrier, coord::RequestContext());
    return barrier.ok() ? ValueOf(Read(n, group, RangeOf(std::move(key)))) : barrier.message();
  }

  TestWorld world_;
  std::deque<TestNode> nodes_;
  GroupId a_;
};

}  // namespace quorate::spaces
