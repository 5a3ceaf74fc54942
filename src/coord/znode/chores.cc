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

void ZnodeChores::Reset(std::uint64_t monotonic_ns) {
  reprieved_ = false;
  next_round_ns_ = monotonic_ns + reap_every_ns_;
}

std::vector<Command> ZnodeChores::Reprieve(const ZnodeTree& tree) {
  std::vector<Command> renewals;
  if (std::exchange(reprieved_, true)) return renewals;
  std::size_t count = 0;
  for (const auto& [id, password] : tree.sessions()) {
    if (count++ % kRenewedAtOnce == 0) renewals.push_back({Envelope{}, RenewSessionsRequest{}});
    std::get<RenewSessionsRequest>(renewals.back().body).ids.push_back(id);
  }
  return renewals;
}

void ZnodeChores::AddDue(const ZnodeTree& tree, std::uint64_t now_ns, std::uint64_t monotonic_ns,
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
