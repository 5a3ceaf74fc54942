// The fixture of the group tests: members with the production group, log and Raft core, on a manual clock and network.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "env/disk_testing.h"
#include "env/fake_environment.h"
#include "env/memory_disk.h"
#include "replica/group.h"
#include "replica/group_testing.h"
#include "replica/peer_message.h"
#include "wal/log.h"

namespace quorate::replica {

// Every call becomes a task that does nothing once the member's life is over.
class LifeExecutor final : public env::Executor {
 public:
  explicit LifeExecutor(env::ManualExecutor& target) : target_(target) {}
  void Post(std::function<void()> task) override { target_.Post(Guarded(std::move(task))); }
  env::TimerId After(std::uint64_t delay_ns, std::function<void()> task) override {
    return target_.After(delay_ns, Guarded(std::move(task)));
  }
  void Cancel(env::TimerId timer) override { target_.Cancel(timer); }

 private:
  std::function<void()> Guarded(std::function<void()> task) {
    return [alive = std::weak_ptr<const bool>(alive_), task = std::move(task)] {
      if (!alive.expired()) task();
    };
  }
  env::ManualExecutor& target_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

class Network {
 public:
  explicit Network(env::ManualExecutor& executor) : executor_(executor) {}
  void Attach(ReplicaId id, env::TransportListener* listener, Incarnation incarnation) {
    members_[id] = {listener, incarnation};
    for (const auto& [other, member] : members_) {
      if (other != id) Link(id, other);
    }
  }
  void Detach(ReplicaId id) {
    members_.erase(id);
    for (const auto& [other, member] : members_) Cut(id, other);
  }
  void Link(ReplicaId a, ReplicaId b) {
    if (!members_.contains(a) || !members_.contains(b)) return;
    const LinkId link(++last_link_);
    links_[{std::min(a, b), std::max(a, b)}] = link;
    members_[a].listener->OnLinkUp(b, link, members_[b].incarnation);
    members_[b].listener->OnLinkUp(a, link, members_[a].incarnation);
  }
  void Cut(ReplicaId a, ReplicaId b) {
    const auto it = links_.find({std::min(a, b), std::max(a, b)});
    if (it == links_.end()) return;
    const LinkId link = it->second;
    links_.erase(it);
    if (members_.contains(a)) members_[a].listener->OnLinkDown(b, link);
    if (members_.contains(b)) members_[b].listener->OnLinkDown(a, link);
  }
  void Send(ReplicaId from, ReplicaId to, Bytes frame) {
    if (on_send) on_send(from, to, frame);
    const auto it = links_.find({std::min(from, to), std::max(from, to)});
    if (it == links_.end() || deaf == std::pair(from, to) || mute.contains(from)) return;
    executor_.After(500'000, [this, from, to, link = it->second, frame = std::move(frame)] {
      const auto now = links_.find({std::min(from, to), std::max(from, to)});
      if (now == links_.end() || now->second != link) return;
      members_[to].listener->OnFrame(from, link, frame);
    });
  }
  std::pair<ReplicaId, ReplicaId> deaf;  // from, to: frames are lost, and the link stays
  std::set<ReplicaId> mute;              // All their frames are lost.
  std::map<ReplicaId, std::uint64_t> busy_notices;
  std::uint64_t pause_tolerance_ns = 0;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  std::set<ReplicaId> congested;
  std::function<void(GroupOptions&)> configure;  // Adjusts the options of each member that starts.
  std::function<void(ReplicaId from, ReplicaId to, const Bytes& frame)> on_send;  // Also sees frames that are lost.

 private:
  struct Attached {
    env::TransportListener* listener = nullptr;
    Incarnation incarnation;
  };
  env::ManualExecutor& executor_;
  std::map<ReplicaId, Attached> members_;
  std::map<std::pair<ReplicaId, ReplicaId>, LinkId> links_;
  std::uint64_t last_link_ = 0;
};

class MemberTransport final : public env::Transport {
 public:
  MemberTransport(Network& network, ReplicaId self) : network_(network), self_(self) {}
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId peer, Bytes frame) override { network_.Send(self_, peer, std::move(frame)); }
  bool IsCongested(ReplicaId peer) const override { return network_.congested.contains(peer); }

 private:
  Network& network_;
  const ReplicaId self_;
};

class Member {
 public:
  Member(ReplicaId id, std::vector<ReplicaId> voters, env::ManualExecutor& executor, const env::Clock& clock,
         Network& network, FakeSnapshotNetwork& snapshots)
      : id_(id),
        voters_(std::move(voters)),
        executor_(executor),
        clock_(clock),
        network_(network),
        snapshot_network_(snapshots),
        disk(executor, id.value) {}

  Status Start() {
    life_ = std::make_unique<Life>(executor_, network_, id_);
    wal::LogOptions log;
    log.identity = {ClusterId(1), id_, network_.protocol};
    log.segment_bytes = 16 << 10;
    log.on_failure = [](const Status&) {};
    life_->log = wal::Log::Open(disk, life_->executor, std::move(log)).value();
    GroupOptions options;
    options.protocol = network_.protocol;
    options.core.self = id_;
    options.core.initial.voters = voters_;
    options.core.seed = id_.value * 1000 + ++lives_;
    options.core.log_cache_bytes = 1 << 10;
    options.log_keep_bytes = 8 << 10;
    options.log_keep_always_bytes = 1 << 10;
    options.log_release_step_bytes = 1 << 10;
    options.apply_queue_bytes_max = 64 << 10;
    options.unsynced_bytes_max = 64 << 10;
    options.make_snapshots = [this](SnapshotHost& host, StateMachine&) {
      auto made = std::make_unique<FakeSnapshots>(host, machine, files, snapshot_network_, life_->executor, id_);
      life_->snapshots = made.get();
      return made;
    };
    options.refuse = [this] { return refuse; };
    options.hold = [this] { return hold; };
    options.busy_notices = [this](ReplicaId peer) { return network_.busy_notices[peer]; };
    options.pause_tolerance_ns = network_.pause_tolerance_ns;
    options.on_applied = [this] { told = machine.applied(); };
    options.on_removed = [this] { removed = true; };
    options.on_failure = [this](const Status& why) { failures.push_back(why.message()); };
    if (network_.configure) network_.configure(options);
    Result<std::unique_ptr<Group>> group =
        Group::Start(std::move(options), *life_->log, life_->transport, life_->executor, clock_, machine);
    if (!group.ok()) {
      life_.reset();
      return group.status();
    }
    life_->group = *std::move(group);
    network_.Attach(id_, life_->group.get(), life_->log->incarnation());
    return Status::Ok();
  }
  void Crash(env::Survival survival = env::Survival::kNothing) {
    if (!running()) return;
    network_.Detach(id_);
    life_.reset();
    disk.Crash(survival);
    machine.Crash();
  }
  bool running() const { return life_ != nullptr; }
  Group& group() { return *life_->group; }
  FakeSnapshots& snapshots() { return *life_->snapshots; }
  bool leads() const {
    return running() && life_->group->status().leadership.role == consensus::Role::kLeader &&
           life_->group->status().leadership.established;
  }
  ReplicaId id() const { return id_; }

 private:
  struct Life {
    Life(env::ManualExecutor& target, Network& network, ReplicaId id) : executor(target), transport(network, id) {}
    LifeExecutor executor;
    MemberTransport transport;
    std::unique_ptr<wal::Log> log;
    FakeSnapshots* snapshots = nullptr;
    std::unique_ptr<Group> group;
  };
  const ReplicaId id_;
  const std::vector<ReplicaId> voters_;
  env::ManualExecutor& executor_;
  const env::Clock& clock_;
  Network& network_;
  FakeSnapshotNetwork& snapshot_network_;
  std::unique_ptr<Life> life_;
  std::uint64_t lives_ = 0;

 public:
  env::MemoryDisk disk;
  FakeMachine machine;
  FakeSnapshotFiles files;
  std::optional<Fate> refuse;
  bool hold = false;
  bool removed = false;
  LogIndex told;  // of what was applied
  std::vector<std::string> failures;
};

class GroupTest : public ::testing::Test {
 protected:
  void Begin(std::uint64_t count, std::uint64_t voters = 0) {
    std::vector<ReplicaId> ids;
    for (std::uint64_t i = 1; i <= (voters == 0 ? count : voters); ++i) ids.push_back(ReplicaId(i));
    for (std::uint64_t i = 1; i <= count; ++i) {
      members_.push_back(std::make_unique<Member>(ReplicaId(i), ids, executor_, clock_, network_, snapshots_));
    }
    for (auto& member : members_) ASSERT_TRUE(member->Start().ok());
    RunUntil([this] { return Leader() != nullptr; });
  }
  void Step() {
    executor_.RunFor(1'000'000);
    clock_.now_ns += 1'000'000;
  }
  void RunFor(std::uint64_t ns) {
    for (std::uint64_t done = 0; done < ns; done += 1'000'000) Step();
  }
  void RunUntil(const std::function<bool()>& condition) {
    for (int turn = 0; turn < 60'000 && !condition(); ++turn) Step();
    ASSERT_TRUE(condition());
  }
  Member* Leader() {
    for (auto& member : members_) {
      if (member->leads()) return member.get();
    }
    return nullptr;
  }
  Member& Of(std::uint64_t id) { return *members_[id - 1]; }
  Member& Follower() {
    for (auto& member : members_) {
      if (member->running() && !member->leads()) return *member;
    }
    ADD_FAILURE() << "no follower";
    return *members_[0];
  }
  Fate Put(Member& member, const std::string& command) {
    std::optional<Fate> fate;
    member.group().Propose(command, 0, [&fate](const ProposeResult& result) { fate = result.fate; });
    RunUntil([&fate] { return fate.has_value(); });
    if (fate == Fate::kApplied) ++answered_;
    return fate.value_or(Fate::kTimedOut);
  }
  void Fill(int count, std::size_t bytes = 500) {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(Put(*Leader(), "put " + std::to_string(answered_) + std::string(bytes, 'x')), Fate::kApplied);
    }
  }
  void RunWhileBusy(const std::set<ReplicaId>& busy, std::uint64_t ns) {
    for (std::uint64_t done = 0; done < ns; done += kSecond / 20) {
      RunFor(kSecond / 20);
      for (const ReplicaId member : busy) ++network_.busy_notices[member];
    }
  }
  void Flush() {
    for (auto& member : members_) member->machine.Flush();
    RunFor(kSecond / 2);
  }
  void ExpectAllEqual() {
    RunUntil([this] {
      for (auto& member : members_) {
        if (!member->running() || member->machine.state != members_[0]->machine.state) return false;
      }
      return true;
    });
    EXPECT_GE(members_[0]->machine.state.size(), answered_);
  }

  env::ManualExecutor executor_;
  env::ManualClock clock_;
  Network network_{executor_};
  FakeSnapshotNetwork snapshots_;
  std::vector<std::unique_ptr<Member>> members_;
  std::size_t answered_ = 0;
};

}  // namespace quorate::replica
