#include "host/session_grace.h"

#include <algorithm>
#include <variant>

#include "coord/session/expiry.h"
#include "coord/znode/leaderless.h"

namespace quorate::host {
namespace {

constexpr std::size_t kTicksToAcknowledge = 3;
constexpr std::uint64_t kGraceNsPerMs = 1'000'000;

}  // namespace

// Zab's leader is the slowest to notice that it is alone. Its quorum check takes up to four election timeouts.
SessionGrace::SessionGrace(std::uint64_t election_ns)
    : cut_off_serves_ns_(4 * election_ns + coord::ZnodeLeaderlessNs(election_ns)) {}

void SessionGrace::Observe(const replica::Group& group, const std::set<ReplicaId>& linked, std::uint64_t now_ns) {
  recent_commits_.push_back(group.decided());
  if (recent_commits_.size() > kTicksToAcknowledge + 1) recent_commits_.erase(recent_commits_.begin());
  const LogIndex expected = recent_commits_.size() > kTicksToAcknowledge ? recent_commits_.front() : LogIndex();
  std::map<ReplicaId, Contact> before = std::exchange(contacts_, {});
  for (const auto& [id, progress] : group.progress()) {
    // A member that lags may still serve clients, so the later loss of its link counts again.
    const Contact now = contacts_[id] = {linked.contains(id), progress.match >= expected && linked.contains(id)};
    const Contact was = before[id];
    before.erase(id);
    if (now.linked < was.linked || now.acknowledges < was.acknowledges) lost_ns_ = now_ns;
  }
  if (!before.empty()) lost_ns_ = now_ns;  // A member was removed.
}

void SessionGrace::Adjust(const coord::ZnodeFeed& znodes, std::uint64_t now_ns, std::vector<coord::Command>* due) {
  if (!lost_ns_) return;
  // A command that becomes empty is still proposed, because the next batch of expiries follows its outcome.
  for (coord::Command& command : *due) {
    auto* expire = std::get_if<coord::ExpireRequest>(&command.body);
    if (expire != nullptr) std::erase_if(expire->leases, [&](std::int64_t id) { return Postpone(znodes, id, now_ns); });
  }
  coord::ExpireRequest over;  // Apply skips the sessions that were renewed in the meantime.
  while (!postponed_until_.empty() && postponed_until_.begin()->first <= now_ns &&
         over.leases.size() < coord::Expiry::kLeasesMax) {
    over.leases.push_back(postponed_until_.extract(postponed_until_.begin()).value().second);
    postponed_.erase(over.leases.back());
  }
  if (!over.leases.empty()) due->push_back({{}, std::move(over)});
}

bool SessionGrace::Postpone(const coord::ZnodeFeed& znodes, std::int64_t id, std::uint64_t now_ns) {
  if (postponed_.contains(id)) return true;
  const std::optional<std::uint64_t> timeout_ms = znodes.TimeoutMs(SessionId(static_cast<std::uint64_t>(id)));
  if (!timeout_ms) return false;
  const std::uint64_t timeout_ns = *timeout_ms * kGraceNsPerMs;
  // A client pings within a third of the timeout, and the member gives it up when the renewal takes another third.
  const std::uint64_t until_ns = lost_ns_.value_or(0) + std::min(cut_off_serves_ns_, timeout_ns * 2 / 3) + timeout_ns;
  if (until_ns <= now_ns) return false;
  postponed_.insert(id);
  postponed_until_.emplace(until_ns, id);
  return true;
}

}  // namespace quorate::host
