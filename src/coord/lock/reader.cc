#include "coord/lock/reader.h"

#include <algorithm>
#include <set>
#include <string>

#include "base/bug.h"
#include "coord/consul/locks.h"
#include "coord/lock/errors.h"
#include "coord/state.h"

namespace quorate::coord {
namespace {

constexpr std::size_t kEndNoticesMax = 4'096;
constexpr std::size_t kListedItemsMax = 2'000;  // A page ends after this many tickets, partitions and guards.

}  // namespace

// ---- Notifications

void LockReader::Rebase(const State& state) {
  state_ = &state;
  if (QUORATE_BUG(lock_notice_lost_in_snapshot)) return;
  for (const auto& [key, listener] : listeners_) {
    if (changed_.empty() || changed_.back() != key.first) changed_.push_back(key.first);
  }
}

void LockReader::OnNotice(LockNotice notice) {
  const TicketId ticket = notice.ticket;
  const auto listener = listeners_.lower_bound({ticket, 0});
  if (listener != listeners_.end() && listener->first.first == ticket) changed_.push_back(ticket);
  if (notice.end_status.ok()) return;
  end_notices_.emplace(ticket, std::move(notice));
  end_notice_order_.push_back(ticket);
  if (changed_.empty()) TrimEndNotices();
}

void LockReader::Pump() {
  if (changed_.empty()) return;
  std::vector<std::pair<TicketCallback, TicketState>> due;  // Run last, because a callback may call Await.
  for (const TicketId ticket : std::exchange(changed_, {})) {
    for (auto it = listeners_.lower_bound({ticket, 0}); it != listeners_.end() && it->first.first == ticket;) {
      std::optional<TicketState> update = FindUpdate(it->second.query);
      if (!update) {
        ++it;
        continue;
      }
      due.emplace_back(std::move(it->second.callback), *std::move(update));
      it = listeners_.erase(it);
    }
  }
  TrimEndNotices();
  for (auto& [callback, update] : due) callback(std::move(update));
}

void LockReader::TrimEndNotices() {
  for (; end_notice_order_.size() > kEndNoticesMax; end_notice_order_.pop_front())
    end_notices_.erase(end_notice_order_.front());
}

std::optional<TicketState> LockReader::FindUpdate(const AwaitTicket& query) const {
  const Ticket* ticket = state_->locks.Find(query.ticket);
  if (ticket == nullptr) {
    const auto end = end_notices_.find(query.ticket);
    const bool known = end != end_notices_.end() && end->second.lock == query.lock;
    return TicketState{known ? end->second.end_status : errors::TicketUnknown(query.lock), {}};
  }

  Assignment news;
  if (query.cursor) news = state_->locks.partitions().AssignmentOf(*ticket, query.cursor->newest_token);
  const bool must_stop_more =
      news.stop_from != 0 && (query.cursor->stop_from == 0 || news.stop_from < query.cursor->stop_from);
  const bool reports_grant = query.notify_on_grant && ticket->token != 0;
  if (!reports_grant && news.partitions.empty() && !must_stop_more) return std::nullopt;

  TicketState update{{}, state_->locks.Info(*ticket, state_->cluster_time.known())};
  update.ticket.assignment = std::move(news);
  return update;
}

void LockReader::Await(const Identity& identity, AwaitTicket query, TicketCallback callback) {
  if (const Status permission = state_->access.CheckSeesLock(identity, query.lock); !permission.ok())
    return callback(permission);
  const Ticket* ticket = state_->locks.Find(query.ticket);
  if (ticket != nullptr && ticket->lock != query.lock) return callback(errors::TicketNotOwned(*ticket));
  if (std::optional<TicketState> update = FindUpdate(query)) return callback(*std::move(update));
  const std::pair key(query.ticket, query.listener);
  listeners_.emplace(key, Listener{std::move(query), std::move(callback)});
}

void LockReader::CancelAwait(const CancelAwaitTicket& stop) {
  const auto listener = listeners_.extract(std::pair(stop.ticket, stop.listener));
  if (listener)
    listener.mapped().callback(Status(StatusCode::kCancelled, "quorate: nobody awaits the ticket any more"));
}

// ---- Tokens and lists

std::size_t LockReader::holders() const {
  return state_->locks.holding().size();
}
std::size_t LockReader::waiters() const {
  return state_->locks.waiting().size();
}

Result<TokenInfo> LockReader::CheckToken(const Identity& identity, const TokenQuery& query) const {
  RETURN_IF_ERROR(CheckLockName(query.lock));
  RETURN_IF_ERROR(state_->access.CheckSeesLock(identity, query.lock));
  const Ticket* holder = state_->locks.FindHolder(query.token);
  const bool holds = holder != nullptr && holder->lock == query.lock;
  const bool may_write = holds && (AdmitsAllKeys(*holder) || state_->locks.partitions().Find(query.token) != nullptr);
  return TokenInfo{holds, may_write, state_->locks.NewestToken(query.lock)};
}

Result<LockList> LockReader::List(const Identity& identity, const LocksQuery& query) const {
  const Access& access = state_->access;
  RETURN_IF_ERROR(access.CheckUser(identity));
  LockList list;
  if (query.lock.empty()) {
    ListPage(identity, query, &list);
  } else {
    RETURN_IF_ERROR(CheckLockName(query.lock));
    RETURN_IF_ERROR(access.CheckSeesLock(identity, query.lock));
    list.locks.push_back(MakeLockInfo(query.lock, query.tickets_max));
  }
  if (!query.incidents) return list;
  for (const auto& [number, incident] : state_->incidents.all()) {
    const bool matches = query.lock.empty() ? incident.lock.starts_with(query.prefix) : incident.lock == query.lock;
    if (matches && access.CheckSeesLock(identity, incident.lock).ok()) list.incidents.push_back(incident);
  }
  return list;
}

void LockReader::ListPage(const Identity& identity, const LocksQuery& query, LockList* list) const {
  const std::string from = std::max(query.prefix, query.after + '\0');
  std::set<std::string> names;
  const auto gather = [&](const auto& by_name, const auto& in_use) {
    std::size_t count = 0;  // One name beyond the page shows that more names follow.
    for (auto it = by_name.lower_bound(from); it != by_name.end() && count <= query.locks_max; ++it) {
      if (!it->first.starts_with(query.prefix)) break;
      if (!in_use(it->second) || !state_->access.CheckSeesLock(identity, it->first).ok()) continue;
      names.insert(it->first);
      ++count;
    }
  };
  gather(state_->locks.all(), [](const Locks::Lock& lock) { return !lock.holders.empty(); });
  gather(state_->guards.prefixes_by_lock(), [](const auto&) { return true; });
  consul::VisitLocks(*state_->consul, from, [&, count = std::size_t{0}](std::string name) mutable {
    if (!name.starts_with(query.prefix)) return false;
    if (!state_->access.CheckSeesLock(identity, name).ok()) return true;
    names.insert(std::move(name));
    return ++count <= query.locks_max;
  });
  std::size_t items = 0;
  for (const std::string_view name : names) {
    list->more = list->locks.size() == query.locks_max || items >= kListedItemsMax;
    if (list->more) return;
    const LockInfo& listed = list->locks.emplace_back(MakeLockInfo(name, query.tickets_max));
    items += listed.holders.size() + listed.waiters.size() + listed.guards.size();
    for (const TicketInfo& holder : listed.holders) items += holder.assignment.partitions.size();
  }
}

LockInfo LockReader::MakeLockInfo(std::string_view name, std::size_t tickets_max) const {
  const Locks& locks = state_->locks;
  LockInfo info;
  info.name = name;
  info.newest_token = locks.NewestToken(name);
  const Guards::Index& guards = state_->guards.prefixes_by_lock();
  if (const auto found = guards.find(name); found != guards.end())
    info.guards.assign(found->second.begin(), found->second.end());
  const auto add_tickets = [&](const absl::btree_set<TicketId>& ids, std::vector<TicketInfo>* listed) {
    for (auto id = ids.begin(); id != ids.end() && listed->size() < tickets_max; ++id) {
      listed->push_back(locks.Info(locks.ticket(*id), state_->cluster_time.known()));
      listed->back().assignment = locks.partitions().AssignmentOf(listed->back());
    }
    return ids.size();
  };
  if (const Locks::Lock* lock = locks.FindLock(name)) {
    info.holder_count = add_tickets(lock->holders, &info.holders);
    info.waiter_count = add_tickets(lock->waiters, &info.waiters);
  }
  consul::AddHolder(*state_->consul, state_->cluster_time.known(), &info);
  return info;
}

}  // namespace quorate::coord
