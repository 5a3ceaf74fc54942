#include "coord/consul/locks.h"

#include <algorithm>

#include "base/time_units.h"
#include "coord/consul/store.h"

namespace quorate::coord::consul {

void VisitLocks(const Store& store, std::string_view from, const std::function<bool(std::string)>& visit) {
  from = std::max(from, kLockPrefix);
  if (!from.starts_with(kLockPrefix)) return;
  for (const Entry& entry : store.Lookup<Entry>(By::kOrder, {}, from.substr(kLockPrefix.size()))) {
    if (!visit(std::string(kLockPrefix) + entry.key)) return;
  }
}

void AddHolder(const Store& store, std::uint64_t now_ns, LockInfo* lock) {
  if (!lock->name.starts_with(kLockPrefix)) return;
  const Entry* entry = store.Find<Entry>(lock->name.substr(kLockPrefix.size()));
  const Session* session = entry == nullptr ? nullptr : store.Find<Session>(Lower(entry->session));
  if (session == nullptr) return;
  ++lock->holder_count;
  TicketInfo& holder = lock->holders.emplace_back();
  holder.lock = lock->name;
  holder.owner = "session " + session->id + " on " + session->node;
  if (!session->name.empty() && session->name.size() <= kLockTextBytesMax) holder.owner += " (" + session->name + ")";
  holder.ttl_ms = 2 * session->ttl_ns / kMillisecond;
  const Timer* expiry = store.Find<Timer>(TimerName(TimerKind::kSession, KeyOf(*session)));
  if (expiry != nullptr && expiry->due_ns > now_ns) holder.ttl_left_ms = (expiry->due_ns - now_ns) / kMillisecond;
}

}  // namespace quorate::coord::consul
