#include "spaces/replicas/space_context.h"

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/limits/log_topics.h"
#include "coord/space/rows.h"

namespace quorate::spaces {
namespace {

std::string ReplicaIdsText(const std::vector<ReplicaId>& replicas) {
  std::string text;
  for (const ReplicaId replica : replicas) text.append(text.empty() ? "" : ",").append(Hex(replica.value));
  return text;
}

}  // namespace

SpaceManagerOptions OptionsForSpaces(host::HostOptions system_group_options) {
  constexpr std::uint64_t kMiB = 1 << 20;
  constexpr std::uint64_t kHeartbeatsUntilQuiesce = 4;
  const auto cap = [](std::uint64_t& amount, std::uint64_t limit) { amount = std::min(amount, limit); };
  SpaceManagerOptions options;
  options.host = std::move(system_group_options);
  options.host.startup_members.clear();
  options.host.follows_member_table = false;
  options.host.feature_level_delay_ns = 0;
  replica::GroupOptions& group = options.host.group;
  group.on_removed = nullptr;
  group.sleep_after_ticks = kHeartbeatsUntilQuiesce * group.core.heartbeat_ticks;
  cap(group.core.inflight_bytes_max, kMiB);
  cap(group.core.staged_bytes_max, 16 * kMiB);
  cap(group.core.log_cache_bytes, kMiB / 8);
  cap(group.apply_queue_bytes_max, 16 * kMiB);
  cap(group.unsynced_bytes_max, 32 * kMiB);
  cap(group.log_keep_always_bytes, 4 * kMiB);
  cap(group.log_release_step_bytes, kMiB);
  options.machine.feature_level_max = options.host.feature_level_max;
  options.machine.sparing_clock = true;
  options.machine.buffer.batch_bytes = 4 * kMiB;
  options.machine.buffer.backlog_bytes = 16 * kMiB;
  options.machine.buffer.recent_bytes = 0;
  return options;
}

std::shared_ptr<worker::Strand> SpaceContext::StrandOf(GroupId group) {
  if (strands.size() > 2 * strands_after_sweep) {
    std::erase_if(strands, [](const auto& entry) { return entry.second.expired(); });
    strands_after_sweep = strands.size();
  }
  std::shared_ptr<worker::Strand> strand = strands[group].lock();
  if (!strand)
    strands[group] = strand = std::make_shared<worker::Strand>(node.executor, node.clock, options.has_workers);
  return strand;
}

NodeId SpaceContext::NodeOf(coord::NodeTag tag) const {
  if (coord::IsSameNode(tag, self)) return self;
  const PeerRouter::Peer* peer = router.Find(tag);
  return peer == nullptr ? NodeId() : peer->node;
}

void SpaceContext::Put(coord::Space space, Done done, const OptionalOrigin& origin) const {
  LogDecision("space " + space.name + " (group " + std::to_string(space.group.value) + ") has the voters " +
              ReplicaIdsText(space.voters) + ", and should have " + ReplicaIdsText(space.desired));
  ++space.version;
  ProposeAsServer(system_group.backend(), coord::PutSpace{coord::EncodeRow(space)}, std::move(done), origin);
}

void SpaceContext::Erase(const coord::Space& space, Done done, const OptionalOrigin& origin) const {
  ProposeAsServer(system_group.backend(), coord::EraseSpace{space.group, space.version}, std::move(done), origin);
}

void SpaceContext::Put(coord::PlacementPolicy policy, Done done, const OptionalOrigin& origin) const {
  ++policy.version;
  ProposeAsServer(system_group.backend(), coord::PutPolicy{coord::EncodeRow(policy)}, std::move(done), origin);
}

void ProposeAsServer(coord::Backend& backend, coord::CommandBody body, Done done, const OptionalOrigin& origin) {
  coord::RequestContext context;
  context.who = coord::ServerIdentity();
  coord::Command command{{}, std::move(body)};
  command.envelope.origin = origin;
  backend.Propose(context, std::move(command), [done = std::move(done)](const Result<coord::CommandOutcome>& outcome) {
    done(outcome.ok() ? outcome->status : outcome.status());
  });
}

}  // namespace quorate::spaces
