// SessionRenewer proposes renewals for the sessions of this member's active clients, with many sessions in one command.
// It runs on the main thread.
//
// A member answers pings locally, so a client cannot tell whether its renewals are committed. A failed renewal is
// retried until its deadline. After that, SessionRenewer calls `on_failure`, and the connection is closed. The client
// can then move to another member while its session is still alive.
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

  SessionRenewer(coord::Backend& backend, env::Executor& executor, const env::Clock& clock,
                 std::function<void(ConnectionId)> on_failure)
      : backend_(backend), executor_(executor), clock_(clock), on_failure_(std::move(on_failure)) {}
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
  const std::function<void(ConnectionId)> on_failure_;
  absl::btree_multimap<std::uint64_t, Renewal> pending_;
  env::TimerId timer_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::frontend::zookeeper
