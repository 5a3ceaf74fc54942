#include "host/session_grace.h"

#include <algorithm>
#include <variant>

#include "base/time_units.h"
#include "coord/session/expiry.h"
#include "coord/znode/leaderless.h"

namespace quorate::host {
namespace {

constexpr std::size_t kTicksToAcknowledge = 3;

}  // namespace

// Zab's leader is the slowest to notice that it is alone. Its quorum check takes up to four election timeouts.
SessionGrace::SessionGrace(std::uint64_t election_ns, std::uint64_t pause_tolerance_ns)
    : cut_off_serves_ns_(4 * election_ns + coord::ZnodeLeaderlessTimeoutNs(election_ns)),
      pause_tolerance_ns_(pause_tolerance_ns) {}

void SessionGrace::Observe(const replica::Group& group, const PeerTable& peers, std::uint64_t now_ns) {
  recent_commits_.push_back(group.decided());
  if (recent_commits_.size() > kTicksToAcknowledge + 1) recent_commits_.erase(recent_commits_.begin());

  const LogIndex expected = recent_commits_.size() > kTicksToAcknowledge ? recent_commits_.front() : LogIndex();
  std::map<ReplicaId, Contact> before = std::exchange(contacts_, {});
  for (const auto& [id, progress] : group.progress()) {
    // A member that lags may still serve clients, so the later loss of its link counts again.
    const Contact current = contacts_[id] = {peers.IsLinked(id), progress.match >= expected && peers.IsLinked(id)};
    const Contact previous = before[id];
    before.erase(id);
    if (current.linked < previous.linked || current.acknowledges < previous.acknowledges) {
      lost_ns_ = now_ns;
      waits_until_ns_[id] = now_ns + pause_tolerance_ns_;
    }
    if (current.acknowledges || progress.gone) waits_until_ns_[id] = std::min(waits_until_ns_[id], now_ns);
  }
  if (!before.empty()) lost_ns_ = now_ns;  // A member was removed.
}

void SessionGrace::Adjust(const replica::Group& group, const coord::ZnodeFeed& znodes, std::uint64_t now_ns,
                          std::vector<coord::Command>* due) {
  if (contacts_.empty() && !lost_ns_) return;  // This is the only member.
  const auto hold_back = [&](std::int64_t id) {
    const std::optional<std::uint64_t> timeout_ms = znodes.TimeoutMs(SessionId(static_cast<std::uint64_t>(id)));
    if (!timeout_ms) return false;
    if (held_back_.insert(id).second) unconfirmed_.push_back({id, *timeout_ms * kMillisecond, group.decided().Next()});
    return true;
  };
  // A command that becomes empty is still proposed. It is the entry that the members must acknowledge, and the next
  // batch of expiries follows its outcome.
  for (coord::Command& command : *due) {
    if (auto* expire = std::get_if<coord::ExpireRequest>(&command.body)) std::erase_if(expire->leases, hold_back);
  }
  ScheduleExpiries(group);
  coord::ExpireRequest expired;  // Apply skips the sessions that were renewed in the meantime.
  while (!postponed_until_.empty() && postponed_until_.begin()->first <= now_ns &&
         expired.leases.size() < coord::Expiry::kLeasesMax) {
    expired.leases.push_back(postponed_until_.extract(postponed_until_.begin()).value().second);
    held_back_.erase(expired.leases.back());
  }
  if (!expired.leases.empty()) due->push_back({{}, std::move(expired)});
}

void SessionGrace::ScheduleExpiries(const replica::Group& group) {
  if (unconfirmed_.empty()) return;
  LogIndex acknowledged = unconfirmed_.back().entry;
  for (const auto& [id, progress] : group.progress()) {
    const auto contact = contacts_.find(id);
    if (contact != contacts_.end() && contact->second.acknowledges) {
      acknowledged = std::min(acknowledged, progress.match);
    }
  }
  for (; !unconfirmed_.empty() && unconfirmed_.front().entry <= acknowledged; unconfirmed_.pop_front()) {
    postponed_until_.emplace(ExpiryAfterLoss(unconfirmed_.front().timeout_ns), unconfirmed_.front().session);
  }
}

std::uint64_t SessionGrace::ExpiryAfterLoss(std::uint64_t timeout_ns) const {
  if (!lost_ns_) return 0;
  std::uint64_t waits_until_ns = *lost_ns_;
  for (const auto& [id, until_ns] : waits_until_ns_) waits_until_ns = std::max(waits_until_ns, until_ns);
  // A member that cannot renew drops a client that pings within two thirds of the timeout (session_deadline.h).
  return std::min(waits_until_ns + cut_off_serves_ns_, *lost_ns_ + timeout_ns * 2 / 3) + timeout_ns;
}

}  // namespace quorate::host
