#include "coord/znode/periodic_tasks.h"

#include <utility>

#include "base/time_units.h"

namespace quorate::coord {
namespace {

constexpr std::size_t kRenewalBatch = 2'000;
constexpr std::size_t kScanBatchBytes = 32 << 10;  // The total length of the paths that one AddDue call examines.

}  // namespace

bool IsReapable(const ZnodeTree& tree, std::string_view path, std::uint64_t now_ns) {
  const std::optional<Znode> node = tree.Find(path);
  if (!node || tree.importing() || !tree.ChildrenOf(path).empty()) return false;
  if (node->lifetime == Lifetime::kContainer) return tree.CountsOf(path, *node).created != 0;
  return node->lifetime == Lifetime::kTtl && now_ns / kMillisecond > node->written_ms + node->ttl_ms;
}

void ZnodePeriodicTasks::Reset(std::uint64_t monotonic_ns) {
  leader_since_ns_.reset();
  sessions_renewed_ = false;
  next_round_ns_ = monotonic_ns + reap_interval_ns_;
}

std::vector<Command> ZnodePeriodicTasks::RenewSessionsAfterElection(const ZnodeTree& tree, const Sessions& sessions,
                                                                    std::uint64_t now_ns) {
  std::vector<Command> renewals;
  if (sessions_renewed_) return renewals;
  leader_since_ns_ = leader_since_ns_.value_or(now_ns);
  std::size_t count = 0;
  for (const auto& [id, password] : tree.sessions()) {
    if (!sessions.LastSequence(id)) continue;
    const SessionRecord& session = sessions.record(static_cast<std::int64_t>(id.value));
    if (session.deadline_ns >= *leader_since_ns_ + session.ttl_ms * kMillisecond) continue;
    if (count++ % kRenewalBatch == 0) renewals.push_back({Envelope{}, RenewSessionsRequest{}});
    std::get<RenewSessionsRequest>(renewals.back().body).ids.push_back(id);
  }
  sessions_renewed_ = renewals.empty();
  return renewals;
}

void ZnodePeriodicTasks::AddDue(const ZnodeTree& tree, std::uint64_t now_ns, std::uint64_t monotonic_ns,
                                std::vector<Command>* due) {
  if (monotonic_ns < next_round_ns_) return;
  ReapZnodes reap;
  auto it = tree.reapable_paths().lower_bound(next_path_);
  for (std::size_t bytes = 0; it != tree.reapable_paths().end() && bytes < kScanBatchBytes; ++it) {
    bytes += it->size();
    if (IsReapable(tree, *it, now_ns)) reap.paths.push_back(*it);
  }
  next_path_ = it == tree.reapable_paths().end() ? "" : *it;
  if (next_path_.empty()) next_round_ns_ = monotonic_ns + reap_interval_ns_;
  if (!reap.paths.empty()) due->push_back({Envelope{}, std::move(reap)});
}

}  // namespace quorate::coord
