#include "coord/znode/chores.h"

#include <utility>

namespace quorate::coord {
namespace {

constexpr std::uint64_t kNsPerMs = 1'000'000;
constexpr std::size_t kRenewedAtOnce = 2'000;
constexpr std::size_t kPathBytesAtOnce = 32 << 10;  // that are looked at

}  // namespace

bool IsOver(const ZnodeTree& tree, std::string_view path, std::uint64_t now_ns) {
  const std::optional<Znode> node = tree.Find(path);
  if (!node || tree.importing() || !tree.ChildrenOf(path).empty()) return false;
  if (node->lifetime == Lifetime::kContainer) return tree.CountsOf(path, *node).created != 0;
  return node->lifetime == Lifetime::kTtl && now_ns / kNsPerMs > node->written_ms + node->ttl_ms;
}

void ZnodePeriodicTasks::Reset(std::uint64_t monotonic_ns) {
  leads_since_ns_.reset();
  reprieved_ = false;
  next_round_ns_ = monotonic_ns + reap_every_ns_;
}

std::vector<Command> ZnodePeriodicTasks::Reprieve(const ZnodeTree& tree, const Sessions& sessions, std::uint64_t now_ns) {
  std::vector<Command> renewals;
  if (reprieved_) return renewals;
  leads_since_ns_ = leads_since_ns_.value_or(now_ns);
  std::size_t count = 0;
  for (const auto& [id, password] : tree.sessions()) {
    if (!sessions.LastSequence(id)) continue;
    const SessionRecord& session = sessions.record(static_cast<std::int64_t>(id.value));
    if (session.deadline_ns >= *leads_since_ns_ + session.ttl_ms * kNsPerMs) continue;
    if (count++ % kRenewedAtOnce == 0) renewals.push_back({Envelope{}, RenewSessionsRequest{}});
    std::get<RenewSessionsRequest>(renewals.back().body).ids.push_back(id);
  }
  reprieved_ = renewals.empty();
  return renewals;
}

void ZnodePeriodicTasks::AddDue(const ZnodeTree& tree, std::uint64_t now_ns, std::uint64_t monotonic_ns,
                         std::vector<Command>* due) {
  if (monotonic_ns < next_round_ns_) return;
  ReapZnodes reap;
  auto at = tree.mortals().lower_bound(next_path_);
  for (std::size_t bytes = 0; at != tree.mortals().end() && bytes < kPathBytesAtOnce; ++at) {
    bytes += at->size();
    if (IsOver(tree, *at, now_ns)) reap.paths.push_back(*at);
  }
  next_path_ = at == tree.mortals().end() ? "" : *at;
  if (next_path_.empty()) next_round_ns_ = monotonic_ns + reap_every_ns_;
  if (!reap.paths.empty()) due->push_back({Envelope{}, std::move(reap)});
}

}  // namespace quorate::coord
