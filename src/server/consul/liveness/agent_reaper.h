// AgentReaper deregisters the node of an agent whose serfHealth check has been critical for reconnect_timeout. Only an
// agent registers that check with a timeout, so external nodes and the nodes of members are never reaped. It runs on
// the main thread of every member that serves Consul's API for a group.
//
// Each member counts, in ticks, for how long it has seen a check critical with the same modify index. A new leader
// therefore continues where the old one stopped. The leader also saves its count in a Note after each hundredth of the
// timeout, so restarts lose no more than that. No clock is compared with another, and time without a leader does not
// count, so a node may be reaped late but never early. The deletion fails if the check has changed meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "frontend/consul/group_client.h"

namespace quorate::server::consul {

class AgentReaper {
 public:
  AgentReaper(std::uint64_t timeout_ns, frontend::consul::GroupClient& group, std::function<bool()> caught_up);

  std::string Metrics() const;

 private:
  struct Outage {
    coord::consul::Index since = 0;  // The modify index of the critical check.
    std::uint64_t elapsed_ns = 0, saved_ns = 0;
  };

  void Tick();
  void CountOutages(std::uint64_t passed_ns);
  void ReapAndSave();

  const std::uint64_t timeout_ns_, save_interval_ns_, tick_ns_;
  frontend::consul::GroupClient& group_;  // Cancels the callbacks, so it must be destroyed together with this object.
  const std::function<bool()> caught_up_;
  std::map<std::string, Outage> outages_;  // By node key.
  std::uint64_t agents_ = 0, reaped_ = 0;
  bool was_caught_up_ = false, proposing_ = false;
};

}  // namespace quorate::server::consul
