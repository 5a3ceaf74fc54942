#include "server/zookeeper/election_stats.h"

#include "base/time_units.h"

namespace quorate::server::zookeeper {

ElectionStats::ElectionStats(const Port::Context& context)
    : context_(context),
      leader_(context.backend.cluster().leader),
      term_(context.backend.cluster().term),
      leaderless_since_ns_(context.clock.MonotonicNs()) {
  Tick();
}

void ElectionStats::Tick() {
  timer_ = context_.executor.After(100 * kMillisecond, [this] { Tick(); });
  const coord::ClusterView view = context_.backend.cluster();
  const std::uint64_t now_ns = context_.clock.MonotonicNs();
  if (leader_) leaderless_since_ns_ = now_ns;
  if (view.leader && (view.leader != leader_ || view.term != term_)) durations_ns_.Add(now_ns - leaderless_since_ns_);
  if (view.leader) seen_leader_ = true;
  leader_ = view.leader;
  term_ = view.term;
}

}  // namespace quorate::server::zookeeper
