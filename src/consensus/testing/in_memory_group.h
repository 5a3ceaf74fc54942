// InMemoryGroup runs the cores of one group, of any protocol, for tests. Links deliver messages in order and within one
// tick. Disks complete writes immediately, and reads from them return no entries. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "consensus/core.h"

namespace quorate::consensus {

class InMemoryGroup {
 public:
  // The group stops after this many reads, so that a core that repeats a failed read cannot hang the test.
  static constexpr int kLoadsMax = 50;

  // The voters have the ids 1 to `size`, and no links yet.
  InMemoryGroup(Protocol protocol, std::uint64_t size, Options options) {
    for (std::uint64_t id = 1; id <= size; ++id) options.initial.voters.emplace_back(id);
    for (const ReplicaId id : options.initial.voters) {
      options.self = id;
      ++options.seed;
      cores_[id] = MakeCore(protocol, options, {}).value();
    }
  }

  void Link(ReplicaId a, ReplicaId b) {
    const LinkId link(++last_link_);
    links_[std::minmax(a, b)] = link;
    Step(a, LinkUp{b, link, Incarnation(1)});
    Step(b, LinkUp{a, link, Incarnation(1)});
  }

  // Drops all further messages between the two. If `noticed`, both cores are told that their link is down.
  void Cut(ReplicaId a, ReplicaId b, bool noticed) {
    const auto link = links_.extract(std::minmax(a, b));
    if (link.empty() || !noticed) return;
    Step(a, LinkDown{b, link.mapped()});
    Step(b, LinkDown{a, link.mapped()});
  }

  void Step(ReplicaId id, Event event) {
    Core& core = *cores_[id];
    core.Step(std::move(event));
    while (core.HasReady() && loads_ < kLoadsMax) {
      Ready ready = core.TakeReady();
      for (Outbound& out : ready.outbound) network_.push_back({id, out.to, std::move(out.payload)});
      for (const SendSnapshot& send : ready.send_snapshot) ++snapshots_[send.to];
      if (ready.leadership && ready.leadership->role == Role::kLeader && ready.leadership->established) {
        leader_ = id;
        ++elections_;
      }

      if (ready.write) core.Step(Persisted{ready.write->seq});
      if (!ready.decided.empty()) {
        decided_[id] = ready.decided.back().index;
        core.Step(Applied{decided_[id]});
      }
      if (ready.load_log) {
        ++loads_;
        core.Step(LogLoaded{ready.load_log->first, {}});
      }
    }
  }

  void RunTicks(int ticks) {
    for (int i = 0; i < ticks; ++i) {
      for (const auto& [id, core] : cores_) Step(id, Tick{});
      DeliverAll();
    }
  }

  // Returns false if the condition does not hold within 1,000 ticks.
  template <class Condition>
  [[nodiscard]] bool RunUntil(Condition condition) {
    for (int ticks = 0; ticks < 1'000 && !condition(); ++ticks) RunTicks(1);
    return condition();
  }

  // The member that was elected last. It may have stepped down since.
  ReplicaId leader() const { return leader_; }
  int elections() const { return elections_; }
  LogIndex decided(ReplicaId id) { return decided_[id]; }
  int snapshots_sent_to(ReplicaId id) { return snapshots_[id]; }
  int loads() const { return loads_; }

 private:
  struct Packet {
    ReplicaId from, to;
    Bytes payload;
  };

  void DeliverAll() {
    while (!network_.empty()) {
      const Packet packet = std::move(network_.front());
      network_.pop_front();
      const auto link = links_.find(std::minmax(packet.from, packet.to));
      if (link != links_.end()) Step(packet.to, Receive{packet.from, link->second, packet.payload});
    }
  }

  std::map<ReplicaId, std::unique_ptr<Core>> cores_;
  std::map<std::pair<ReplicaId, ReplicaId>, LinkId> links_;
  std::deque<Packet> network_;
  std::map<ReplicaId, LogIndex> decided_;
  std::map<ReplicaId, int> snapshots_;
  ReplicaId leader_;
  std::uint64_t last_link_ = 0;
  int elections_ = 0;
  int loads_ = 0;
};

}  // namespace quorate::consensus
