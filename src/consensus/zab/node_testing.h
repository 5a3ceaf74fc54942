// ZabNodeTest brings replica 1 into a given role and phase. The test plays the peers and the host.
//
// Jitter is off. The heartbeat interval is 2 ticks, the election timeout 10 and a follower's timeout 12.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/change.h"
#include "consensus/zab/replica_under_test.h"
#include "consensus/zab/role.h"

namespace quorate::consensus::zab {

class ZabNodeTest : public testing::Test {
 protected:
  ZabNodeTest() { options_.jitter = false; }

  static Recovered DiskWithThreeEntries(std::uint64_t commit) {
    return Disk({.accepted = {1, ReplicaId(3)}, .current = 1, .epochs = {1, 1, 1}, .commit = commit});
  }
  static SnapshotMeta Meta(std::uint64_t last, std::uint64_t epoch,
                           const std::vector<std::uint64_t>& voters = {1, 2, 3}) {
    return {1, LogIndex(last), {epoch, {}}, {Ids(voters), {}, {}}};
  }
  static Entry ChangeEntry(std::uint64_t index, std::uint64_t epoch, const Membership& members) {
    return {LogIndex(index), {epoch, {}}, EntryKind::kMembership, {}, EncodeChange({members, {}})};
  }

  void Start(Recovered disk = {}) { one_ = std::make_unique<Replica>(options_, std::move(disk)); }
  // Follows replica 2 in epoch 3.
  void StartFollower(Phase phase, Recovered disk = DiskWithThreeEntries(1)) {
    Start(std::move(disk));
    one_->Follow(2);
    if (phase >= Phase::kPromised) FromLeader(NewEpoch{});
    if (phase >= Phase::kAccepted) FromLeader(NewLeader{At(3, 1)});
    if (phase >= Phase::kActive) FromLeader(UpToDate{});
    one_->Persist();
  }
  // Leads epoch 1 with an empty log.
  void StartLeader(const std::vector<std::uint64_t>& followers = {2, 3}) {
    Start();
    one_->Lead(followers);
  }
  // Secures an epoch. Replica 2 has not acknowledged NEWLEADER yet.
  void StartUnestablishedLeader(Recovered disk = {}) {
    Start(std::move(disk));
    one_->Elect({2, 3});
    Admit(2);
  }
  // Takes `peer` through discovery.
  void Admit(std::uint64_t peer, const AckEpoch& history = EmptyHistory()) {
    one_->Hear(peer, 0, 1, CEpoch{});
    From(peer, history);
    one_->Persist();
  }

  void FromLeader(const Body& body) { one_->Hear(2, 3, one_->Last<CEpoch>(2)->message.session.value, body); }
  void From(std::uint64_t peer, const Body& body) { one_->Hear(peer, one_->leadership.ballot.number, 1, body); }
  void Connect(std::uint64_t peer) { one_->Step(LinkUp{ReplicaId(peer), LinkId(1), Incarnation(1)}); }
  void Disconnect(std::uint64_t peer) { one_->Step(LinkDown{ReplicaId(peer), LinkId(1)}); }
  void Refuse(std::uint64_t peer) { one_->Step(LinkRefused{ReplicaId(peer)}); }
  void Read() { one_->Step(ReadBarrier{ReadId(++reads_)}); }
  bool MayQuiesce(const std::vector<std::uint64_t>& away = {}) {
    one_->Step(Quiesce{Ids(away)});
    return std::exchange(one_->may_quiesce, false);
  }

  // Returns the value that Core::Inspect reports under `name`.
  std::string Stat(const std::string& name) const {
    struct Stats final : Inspector {
      void Number(std::string_view key, std::uint64_t value) override { Text(key, std::to_string(value)); }
      void Text(std::string_view key, std::string_view value) override { values[std::string(key)] = value; }
      std::map<std::string, std::string> values;
    } stats;
    one_->core().Inspect(stats);
    return stats.values[name];
  }
  // Returns -1 if there is no deadline.
  int Deadline() const {
    const auto ticks = one_->core().NextDeadline();
    return ticks ? static_cast<int>(ticks->value) : -1;
  }
  int TicksUntilRoleChanges() {
    const std::string role = Stat("role");
    int ticks = 0;
    for (; ticks < 100 && Stat("role") == role; ++ticks) one_->Ticks(1);
    return ticks;
  }

  Options options_ = OptionsOf(3);
  std::unique_ptr<Replica> one_;
  std::uint64_t reads_ = 0;
};

}  // namespace quorate::consensus::zab
