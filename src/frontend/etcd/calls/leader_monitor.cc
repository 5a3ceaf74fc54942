#include "frontend/etcd/calls/leader_monitor.h"

#include <vector>

#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {
namespace {

constexpr int kLooksPerElectionTimeout = 4;
constexpr int kLooksWithoutLeaderMax = 3 * kLooksPerElectionTimeout;

}  // namespace

LeaderMonitor::~LeaderMonitor() {
  if (timer_ != 0) wiring_.executor.Cancel(timer_);
}

bool LeaderMonitor::Requires(const net::ServerCall& call) {
  return call.metadata("hasleader") == "true";
}

void LeaderMonitor::Add(LeaderDependent* stream, bool requires_leader) {
  streams_[stream] = requires_leader;
  if (timer_ == 0) {
    looks_without_leader_ = 0;
    Arm();
  }
}

void LeaderMonitor::Remove(LeaderDependent* stream) {
  streams_.erase(stream);
}

void LeaderMonitor::Arm() {
  timer_ = wiring_.executor.After(wiring_.options.election_timeout_ns / kLooksPerElectionTimeout, [this] { Look(); });
}

void LeaderMonitor::Look() {
  timer_ = 0;
  if (streams_.empty()) return;
  Arm();
  const coord::ClusterView view = wiring_.backend.cluster();
  looks_without_leader_ = view.leader ? 0 : looks_without_leader_ + 1;
  const bool stepped_aside = coord::HasSteppedAside(view.serving_state);
  if (looks_without_leader_ < kLooksWithoutLeaderMax && !stepped_aside) return;
  looks_without_leader_ = 0;
  std::vector<LeaderDependent*> ending;
  for (const auto& [stream, requires_leader] : streams_) {
    if (requires_leader || stepped_aside) ending.push_back(stream);
  }
  for (LeaderDependent* stream : ending) {
    // Ending one stream may close another.
    if (const auto entry = streams_.extract(stream)) stream->OnNoLeader(entry.mapped() ? NoLeader() : MemberDegraded());
  }
}

}  // namespace quorate::frontend::etcd
