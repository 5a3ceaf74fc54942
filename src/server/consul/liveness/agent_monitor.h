// AgentMonitor fails the serfHealth check of an agent that has stopped sending heartbeats. It runs on the main thread
// of every member, for one group.
//
// Problem: if each heartbeat were a log entry, an idle datacenter would write in proportion to its number of hosts.
//
// Rule: a member passes the heartbeats that it receives to the leader in batches, and acknowledges them only after the
// leader has. The leader counts each agent's silence in memory, and writes only when that reaches the agent's timeout.
// A failed agent recovers by joining again (frontend/consul/routes/liveness_routes.cc).
//
// Failure cases:
//  - A new leader counts from zero, so each agent has its whole timeout to reach it.
//  - If many agents are late at once, a server has probably failed, and the others are busy with the TLS handshakes
//    of its agents. Up to 15 s of such a time do not count as an agent's silence.
//  - Silence is counted in ticks, so a leader that was paused does not blame the agents.
//  - A member that cannot reach the leader acknowledges nothing, so its agents move to another member.
//  - A leader may have been replaced without knowing it. It therefore passes a read barrier before it fails an agent.
//  - The write fails if the check has changed meanwhile, for example because another agent has joined under the name.
//  - The leader of a space may have no Consul service yet. Followers send empty batches, which make it start one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "frontend/consul/group_client.h"
#include "server/consul/checks/selected_checks.h"

namespace quorate::server::consul {

class AgentMonitor {
 public:
  using Done = std::function<void(bool delivered)>;
  // Calls Receive on the monitor of `leader`, and later calls `done` once.
  using Sender = std::function<void(ReplicaId leader, const coord::consul::Strings& node_keys, Done done)>;

  AgentMonitor(frontend::consul::ApiContext context, Sender sender);

  // Takes a heartbeat from an agent. Calls `done` once, possibly before it returns, unless the monitor is destroyed.
  void Deliver(const std::string& node_key, Done done);
  // Takes heartbeats from a member. Returns false if this member is not the leader.
  bool Receive(const coord::consul::Strings& node_keys);

 private:
  struct LiveAgent {
    coord::consul::Index check_index = 0;  // The modify index of its serfHealth check.
    std::uint64_t timeout_ns = 0, silent_ns = 0;
    std::uint64_t excused_ns = 0;  // The time since the last heartbeat that `silent_ns` leaves out.
    bool late() const { return silent_ns > timeout_ns / 2; }
    bool overdue() const { return silent_ns > timeout_ns; }
  };

  bool Leads() const;
  void SendBatch();
  void Tick();
  void FindLiveAgents();
  bool AreManyLate() const;
  void FailOverdueAgents();

  frontend::consul::GroupClient group_;
  const Sender sender_;
  std::map<std::string, LiveAgent> agents_;  // By node key.
  SelectedChecks live_checks_;
  std::uint64_t term_ = 0;  // In which the silence was counted.
  bool failing_ = false;    // A read barrier or a write is in flight.

  coord::consul::Strings batch_;
  std::vector<Done> batch_callbacks_;
  bool batch_scheduled_ = false;
  std::uint64_t since_batch_ns_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::consul
