#include "server/consul/raft_sampler.h"

#include <utility>

#include "base/time_units.h"

namespace quorate::server::consul {

RaftSampler::RaftSampler(const Port::Context& context, frontend::consul::Telemetry& telemetry)
    : context_(context), telemetry_(telemetry), timer_(context.executor) {
  last_.applied = context.host.group().status().applied;
  Tick();
}

void RaftSampler::Tick() {
  using consensus::Role;
  // Alerts on the last contact commonly fire at 200 ms. A space does not report it, and a node may have many spaces.
  const bool is_space = context_.members != nullptr;
  timer_.Set(is_space ? kSecond : 100 * kMillisecond, [this] { Tick(); });
  const replica::GroupStatus now = context_.host.group().status();
  const Role role = now.leadership.role;
  const bool changed = role != last_.leadership.role || now.leadership.ballot != last_.leadership.ballot;
  const bool leads = role == Role::kLeader;
  // An election may begin and end between two polls.
  const bool campaigned = role == Role::kCandidate || (leads && last_.leadership.role != Role::kCandidate);
  telemetry_.Count("consul.raft.state.candidate", changed && campaigned ? 1 : 0);
  telemetry_.Count("consul.raft.state.leader", changed && leads ? 1 : 0);
  telemetry_.Count("consul.raft.apply",
                   leads && now.applied > last_.applied ? now.applied.value - last_.applied.value : 0);
  telemetry_.SetGauge("consul.raft.applied_index", static_cast<double>(now.applied.value));
  last_ = now;
  if (leads && !is_space) SampleContacts();
}

void RaftSampler::SampleContacts() {
  for (const ReplicaId voter : context_.host.group().membership().voters) {
    if (voter == context_.backend.cluster().self) continue;
    telemetry_.AddDuration("consul.raft.leader.lastContact", context_.host.peers().SilenceNs(voter));
  }
}

}  // namespace quorate::server::consul
