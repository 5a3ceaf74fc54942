// Renewals: takes what this member hears of its clients to the log, many sessions in one command.
//
// Owned by Service. Thread rule: the port's thread. A member answers pings by itself, so a client cannot tell that its
// renewals do not arrive. Whose does not in time is given up: the client then looks for another member while its
// session still lives.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/container/btree_map.h"
#include "coord/backend.h"
#include "env/clock.h"
#include "env/executor.h"
#include "frontend/zookeeper/watches.h"

namespace quorate::frontend::zookeeper {

class Renewals {
 public:
  struct Wanted {
    SessionId session;
    ConnectionId connection = 0;
    std::uint64_t by_ns = 0;
  };

  Renewals(coord::Backend& backend, env::Executor& executor, const env::Clock& clock,
           std::function<void(ConnectionId)> give_up)
      : backend_(backend), executor_(executor), clock_(clock), give_up_(std::move(give_up)) {}
  ~Renewals() { executor_.Cancel(timer_); }

  void Add(std::uint64_t not_before_ns, const Wanted& wanted);

 private:
  void Arm();
  void ProposeDue();
  void Retry(const std::vector<Wanted>& failed);

  coord::Backend& backend_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const std::function<void(ConnectionId)> give_up_;
  absl::btree_multimap<std::uint64_t, Wanted> waiting_;
  env::TimerId timer_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::frontend::zookeeper
