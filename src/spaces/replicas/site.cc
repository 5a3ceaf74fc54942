#include "spaces/replicas/site.h"

#include <algorithm>
#include <utility>

#include "coord/space/rows.h"

namespace quorate::fleet {

SpaceManagerOptions OptionsForSpaces(host::HostOptions of_first_group) {
  constexpr std::uint64_t kMiB = 1 << 20;
  constexpr std::uint64_t kHeartbeatsUntilQuiesce = 4;
  const auto at_most = [](std::uint64_t& amount, std::uint64_t most) { amount = std::min(amount, most); };
  SpaceManagerOptions options;
  options.host = std::move(of_first_group);
  options.host.startup_members.clear();
  options.host.follows_table = false;
  options.host.feature_level_delay_ns = 0;
  replica::GroupOptions& group = options.host.group;
  group.on_removed = nullptr;
  group.sleep_after_ticks = kHeartbeatsUntilQuiesce * group.core.heartbeat_ticks;
  at_most(group.core.inflight_bytes_max, kMiB);
  at_most(group.core.log_cache_bytes, kMiB / 8);
  at_most(group.apply_queue_bytes_max, 16 * kMiB);
  at_most(group.unsynced_bytes_max, 32 * kMiB);
  at_most(group.log_keep_always_bytes, 4 * kMiB);
  at_most(group.log_release_step_bytes, kMiB);
  options.machine.feature_level_max = options.host.feature_level_max;
  options.machine.sparing_clock = true;
  options.machine.buffer.batch_bytes = 4 * kMiB;
  options.machine.buffer.backlog_bytes = 16 * kMiB;
  options.machine.buffer.recent_bytes = 0;
  return options;
}

std::shared_ptr<edge::Strand> SpaceContext::StrandOf(GroupId group) {
  if (strands.size() > 2 * strands_swept) {
    std::erase_if(strands, [](const auto& one) { return one.second.expired(); });
    strands_swept = strands.size();
  }
  std::shared_ptr<edge::Strand> strand = strands[group].lock();
  if (!strand)
    strands[group] = strand = std::make_shared<edge::Strand>(node.executor, node.clock, options.has_reactors);
  return strand;
}

ReplicaId SpaceContext::NodeOf(ReplicaId replica) const {
  if (coord::NodeTagOf(replica) == coord::NodeTagOf(self)) return self;
  const Router::Peer* peer = router.Find(replica);
  return peer == nullptr ? ReplicaId() : peer->node;
}

void SpaceContext::Put(coord::Space space, Done done) const {
  ++space.version;
  ProposeAsServer(first_group.backend(), coord::PutSpace{coord::RowOf(space)}, std::move(done));
}

void SpaceContext::Erase(const coord::Space& space, Done done) const {
  ProposeAsServer(first_group.backend(), coord::EraseSpace{space.group, space.version}, std::move(done));
}

void SpaceContext::Put(coord::PlacementPolicy policy, Done done) const {
  ++policy.version;
  ProposeAsServer(first_group.backend(), coord::PutPolicy{coord::RowOf(policy)}, std::move(done));
}

void ProposeAsServer(coord::Backend& backend, coord::CommandBody body, Done done) {
  coord::RequestContext context;
  context.who = coord::ServerIdentity();
  backend.Propose(context, {{}, std::move(body)},
                  [done = std::move(done)](const Result<coord::CommandOutcome>& outcome) {
                    done(outcome.ok() ? outcome->status : outcome.status());
                  });
}

}  // namespace quorate::fleet
