// TestMember is the leader of a three-member group, for tests. It runs the real state machine and GroupBackend on a
// fake group, which applies each proposal at once or fails it with a chosen Fate. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/machine.h"
#include "env/clock.h"
#include "env/disk_testing.h"
#include "env/fake_environment.h"
#include "host/group_backend.h"
#include "host/membership/catch_up_state.h"
#include "host/peers/peer_table_testing.h"
#include "replica/idle_group_testing.h"
#include "store/engine_memory/memory_engine.h"

namespace quorate::host {

inline constexpr std::int64_t kQuota = 100'000;
inline constexpr ReplicaId kSelf(1);

class FakeGroup final : public replica::IdleGroup {
 public:
  FakeGroup(coord::Machine& machine, env::ManualExecutor& executor, const env::ManualClock& clock)
      : machine_(machine), executor_(executor), clock_(clock) {
    current_status.leadership.role = consensus::Role::kLeader;
    current_status.leadership.leader = kSelf;
    current_status.leadership.established = true;
    machine_.OnLeadership(current_status.leadership, clock_.now_ns);
    members.voters = {ReplicaId(1), ReplicaId(2), ReplicaId(3)};
  }

  std::unique_ptr<replica::Outcome> ApplyCommand(std::string command) {
    machine_.Stamp(command, clock_.now_ns, 0);
    consensus::Entry entry;
    entry.index = machine_.applied().Next();
    entry.kind = consensus::EntryKind::kCommand;
    entry.payload = Bytes(std::move(command));
    return machine_.Apply(entry);
  }
  void Propose(std::string command, std::uint64_t, std::function<void(replica::ProposeResult)> done) override {
    ++proposals;
    if (drop_proposals) return;
    executor_.Post([this, command = std::move(command), done = std::move(done)] {
      if (fate != replica::Fate::kApplied) return done({fate, {}, nullptr});
      auto outcome = ApplyCommand(command);
      done({fate, machine_.applied(), std::move(outcome)});
    });
  }
  void ReadBarrier(std::uint64_t, std::function<void(replica::Fate)> done) override {
    executor_.Post([this, done = std::move(done)] { done(fate); });
  }
  void TransferLeadership(ReplicaId to, std::uint64_t, std::function<void(replica::Fate)> done) override {
    transferred_to = to;
    executor_.Post([this, done = std::move(done)] { done(fate); });
  }

  replica::Fate fate = replica::Fate::kApplied;
  bool drop_proposals = false;  // Simulates a lost quorum: proposals never complete.
  int proposals = 0;
  std::optional<ReplicaId> transferred_to;

 private:
  coord::Machine& machine_;
  env::ManualExecutor& executor_;
  const env::ManualClock& clock_;
};

inline HostOptions ThreeMemberOptions() {
  HostOptions options;
  options.cluster = ClusterId(7);
  options.group.core.self = kSelf;
  options.self = {kSelf, "n1", {"http://h1:2380"}, {"http://a:2379"}};
  options.quota_bytes = kQuota;
  for (const std::uint64_t id : {1, 2, 3}) {
    options.startup_members.push_back(
        {ReplicaId(id), "n" + std::to_string(id), {"http://h" + std::to_string(id) + ":2380"}, {}, false});
    options.group.core.initial.voters.emplace_back(id);
  }
  return options;
}

struct TestMember {
  explicit TestMember(std::uint32_t level = coord::kFeatureLevelMax) {
    if (level == coord::kFeatureLevelMin) return;  // The group has applied nothing.
    RaiseLevel(level);
    initializer.Poll();
    executor.RunDue();
  }
  void RaiseLevel(std::uint32_t level) {
    coord::RaiseFeatureLevel raise{level, {}};
    for (const std::uint64_t id : {1, 2, 3}) {
      raise.members.push_back({ReplicaId(id), "n" + std::to_string(id), {"http://h" + std::to_string(id) + ":2380"}});
    }
    coord::Command command{{}, raise};
    if (level >= coord::kHistoryLevel) command.body = coord::BeginHistory{raise, /*id=*/1, /*revision=*/0};
    group.ApplyCommand(coord::EncodeCommand(command));
  }
  // The returned string is "not answered" until the proposal completes. Then it is "ok" or the error message.
  std::shared_ptr<std::string> ProposeAsync(coord::CommandBody body,
                                            coord::Credential credential = coord::ServerIdentity()) {
    auto result = std::make_shared<std::string>("not answered");
    coord::RequestContext context;
    context.who = std::move(credential);
    backend.Propose(context, {{}, std::move(body)}, [result](const Result<coord::CommandOutcome>& outcome) {
      const Status status = outcome.ok() ? outcome->status : outcome.status();
      *result = status.ok() ? "ok" : status.message();
    });
    return result;
  }
  std::string ProposeAndWait(coord::CommandBody body, coord::Credential credential = coord::ServerIdentity()) {
    const auto result = ProposeAsync(std::move(body), std::move(credential));
    executor.RunFor(10 * kSecond);
    return *result;
  }
  static coord::PutRequest Put(std::string key, std::size_t bytes) {
    coord::PutRequest put;
    put.key = std::move(key);
    put.value = Bytes(std::string(bytes, 'v'));
    return put;
  }
  // Adds a learner and publishes its name, as if it had started.
  void AddLearner(ReplicaId id) {
    group.ApplyCommand(coord::EncodeCommand({{}, coord::AddMember{id, {"http://h4:2380"}, true}}));
    group.ApplyCommand(coord::EncodeCommand({{}, coord::PublishMember{id, "n4", {"http://h4:2380"}, {}}}));
  }

  // Advances the clock and the executor's timers together.
  void AdvanceTime(std::uint64_t ns) {
    constexpr std::uint64_t kStep = kSecond / 20;
    for (std::uint64_t elapsed_ns = 0; elapsed_ns < ns; elapsed_ns += kStep) {
      clock.now_ns += kStep;
      executor.RunFor(kStep);
    }
  }

  env::ManualClock clock{kSecond, 0};
  env::ManualExecutor executor;
  store::MemoryStorage storage;
  store::MemoryEngine engine{storage, executor};
  std::unique_ptr<coord::Machine> machine = coord::Machine::Make({}, engine);
  FakeGroup group{*machine, executor, clock};
  members::CatchUpState catch_up_state{group, [] {}};
  PeerTable peers = TableWithPeers(kSelf, {ReplicaId(2), ReplicaId(3)});
  std::set<ReplicaId> caught_up;
  std::uint32_t peer_level = coord::kFeatureLevelMax;
  HostOptions options = ThreeMemberOptions();
  HostHooks hooks = MakeHooks();
  GroupInitializer initializer{options, hooks, group, *machine, executor, clock, [this] { catch_up_state.Poll(); }};
  QuorumGuards guards{group, *machine, hooks, [this] { return caught_up; }};
  SnapshotDownloads downloads{{}, group, *machine, executor, clock, hooks.open_etcd_file};
  GroupBackend backend{options,  group, *machine,       initializer, catch_up_state,
                       executor, clock, hooks.problems, guards,      downloads};

 private:
  class EmptyDownload final : public coord::SnapshotDownload {
   public:
    explicit EmptyDownload(std::shared_ptr<const bool> slot) : slot_(std::move(slot)) {}
    std::uint64_t size_estimate_bytes() const override { return 0; }
    void Next(std::function<void(Result<Piece>)>) override {}

   private:
    const std::shared_ptr<const bool> slot_;
  };
  HostHooks MakeHooks() {
    HostHooks result;
    result.peers = &peers;
    result.max_feature_level = [this](ReplicaId) { return peer_level; };
    result.open_etcd_file = [](const std::shared_ptr<replica::SnapshotSource>&, std::shared_ptr<const bool> slot,
                               env::Executor&) { return std::make_unique<EmptyDownload>(std::move(slot)); };
    return result;
  }
};

}  // namespace quorate::host
