#include "server/consul/liveness/agent_monitor.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/log.h"
#include "frontend/consul/agent_identity.h"

namespace quorate::server::consul {
namespace {

using coord::consul::Check;
using coord::consul::kSerfHealth;
using coord::consul::NodeScopedKey;

constexpr std::uint64_t kAgentMonitorTickNs = 250 * kMillisecond;
constexpr std::uint64_t kHeartbeatBatchNs = 50 * kMillisecond, kEmptyBatchIntervalNs = 2 * kSecond;
constexpr std::size_t kFailuresPerWriteMax = 512;
constexpr std::uint64_t kExcusedNsMax = 15 * kSecond;

bool IsOfLiveAgent(const Check& check) {
  return frontend::consul::AgentTimeoutNs(check) != 0 && check.status != coord::consul::kCritical;
}

}  // namespace

AgentMonitor::AgentMonitor(frontend::consul::ApiContext context, Sender sender)
    : group_(std::move(context)), sender_(std::move(sender)), live_checks_(group_.feed, IsOfLiveAgent) {
  group_.After(kAgentMonitorTickNs, [this] { Tick(); });
}

bool AgentMonitor::Leads() const {
  const frontend::consul::GroupClient::View view = group_.view();
  return view.leader && view.leader == view.self;
}

void AgentMonitor::Deliver(const std::string& node_key, Done done) {
  if (Receive({node_key})) {
    done(true);
    return;
  }
  batch_.push_back(node_key);
  batch_callbacks_.push_back(std::move(done));
  if (!batch_scheduled_) SendBatch();
}

bool AgentMonitor::Receive(const coord::consul::Strings& node_keys) {
  if (!Leads()) return false;
  for (const std::string& key : node_keys) {
    const auto agent = agents_.find(key);
    if (agent != agents_.end()) agent->second.silent_ns = agent->second.excused_ns = 0;
  }
  return true;
}

void AgentMonitor::SendBatch() {
  since_batch_ns_ = 0;
  batch_scheduled_ = true;
  group_.After(kHeartbeatBatchNs, [this] {
    batch_scheduled_ = false;
    if (!batch_.empty()) SendBatch();
  });
  auto on_reply = [callbacks = std::exchange(batch_callbacks_, {})](bool delivered) {
    for (const Done& done : callbacks) done(delivered);
  };
  sender_(group_.view().leader, std::exchange(batch_, {}), lifetime_.Guard(std::move(on_reply)));
}

void AgentMonitor::Tick() {
  group_.After(kAgentMonitorTickNs, [this] { Tick(); });
  FindLiveAgents();
  const std::uint64_t previous_term = std::exchange(term_, group_.view().term);
  since_batch_ns_ += kAgentMonitorTickNs;
  if (!Leads()) {
    term_ = 0;
    if (!agents_.empty() && since_batch_ns_ >= kEmptyBatchIntervalNs) SendBatch();
    return;
  }

  const bool still_leads = term_ == previous_term;
  const bool many_are_late = AreManyLate();
  bool any_overdue = false;
  for (auto& [key, agent] : agents_) {
    if (!still_leads) {
      agent.silent_ns = agent.excused_ns = 0;
    } else if (many_are_late && agent.late() && agent.excused_ns < kExcusedNsMax) {
      agent.excused_ns += kAgentMonitorTickNs;
    } else {
      agent.silent_ns += kAgentMonitorTickNs;
    }
    any_overdue = any_overdue || agent.overdue();
  }
  if (!any_overdue || failing_) return;
  failing_ = true;
  group_.Barrier([this](const Status& status) {
    failing_ = false;
    if (!status.ok()) term_ = 0;  // The next tick starts the count again.
    if (status.ok() && Leads() && group_.view().term == term_) FailOverdueAgents();
  });
}

bool AgentMonitor::AreManyLate() const {
  constexpr std::size_t kManyAgentsMin = 50, kAgentsPerLateOne = 100;
  const auto late = static_cast<std::size_t>(std::ranges::count_if(std::views::values(agents_), &LiveAgent::late));
  return late >= std::max(kManyAgentsMin, agents_.size() / kAgentsPerLateOne);
}

void AgentMonitor::FindLiveAgents() {
  for (const std::string& key : live_checks_.Refresh()) {
    const Check* check = group_.store().Find<Check>(NodeScopedKey(key, kSerfHealth));
    if (check == nullptr || !IsOfLiveAgent(*check)) {
      agents_.erase(key);
    } else if (LiveAgent& agent = agents_[key]; agent.check_index != check->modify_index) {
      agent = {check->modify_index, frontend::consul::AgentTimeoutNs(*check)};
    }
  }
}

void AgentMonitor::FailOverdueAgents() {
  coord::consul::Operations operations;
  coord::consul::Strings nodes;
  for (const auto& [key, agent] : agents_) {
    if (!agent.overdue() || operations.size() == kFailuresPerWriteMax) continue;
    const Check* stored = group_.store().Find<Check>(NodeScopedKey(key, kSerfHealth));
    if (stored == nullptr || stored->modify_index != agent.check_index) continue;
    Check failed = *stored;
    failed.status = coord::consul::kCritical;
    failed.output = "Agent not live or unreachable";
    operations.push_back(Op(coord::consul::Verb::kCas, failed));
    nodes.push_back(failed.node);
  }
  if (operations.empty()) return;
  failing_ = true;
  // The command declares no added bytes, because failures must be reported even if the quota is used up.
  group_.Write(
      {EncodeOperations(operations).operations, 0}, {}, 0,
      [this, nodes = std::move(nodes)](const Result<coord::consul::Outcome>& outcome) {
        failing_ = false;
        if (!outcome.ok() || !outcome->failures.empty()) return;  // The next tick tries again.
        for (const std::string& node : nodes)
          LogInfo("the Consul node " + coord::consul::Quote(node) + " has failed, because its agent is silent");
      });
}

}  // namespace quorate::server::consul
