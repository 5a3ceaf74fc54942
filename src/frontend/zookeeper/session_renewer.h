// SessionRenewer proposes renewals for the sessions of this member's active clients, with many sessions in one command.
// It runs on the main thread.
//
// A failed renewal is retried until its deadline. For each renewal that is applied, SessionRenewer reports when it was
// proposed. A connection that gets no such report closes (session_deadline.h).
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/lifetime_guard.h"
#include "coord/backend.h"
#include "env/clock.h"
#include "env/executor.h"
#include "frontend/zookeeper/watches.h"

namespace quorate::frontend::zookeeper {

class SessionRenewer {
 public:
  struct Renewal {
    SessionId session;
    ConnectionId connection = 0;
    std::uint64_t deadline_ns = 0;
  };
  using OnRenewed = std::function<void(ConnectionId connection, std::uint64_t proposed_ns)>;

  SessionRenewer(coord::Backend& backend, env::Executor& executor, const env::Clock& clock, OnRenewed on_renewed)
      : backend_(backend), executor_(executor), clock_(clock), on_renewed_(std::move(on_renewed)) {}
  ~SessionRenewer() { executor_.Cancel(timer_); }

  // Schedules `renewal` to be proposed soon after `not_before_ns`.
  void Add(std::uint64_t not_before_ns, const Renewal& renewal);

 private:
  void ArmTimer();
  void ProposeDue();
  void Retry(const std::vector<Renewal>& failed);

  coord::Backend& backend_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const OnRenewed on_renewed_;
  absl::btree_multimap<std::uint64_t, Renewal> pending_;
  env::TimerId timer_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::frontend::zookeeper
