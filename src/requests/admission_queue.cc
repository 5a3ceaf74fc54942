#include "requests/admission_queue.h"

#include <algorithm>

#include "base/check.h"

namespace quorate::requests {
namespace {

constexpr std::uint64_t kSmallRequestBytes = 64 << 10;
constexpr char kDuringCongestion = '!';  // Starts the name of a set of writes for invariant 3.

std::uint64_t CostOf(const Ticket& ticket) {
  return kRequestOverheadBytes + ticket.bytes;
}

// Gives the first ticket of a connection its turn. A limit on requests alone makes all requests cost the same.
void AssignTurn(Ticket& ticket, std::uint64_t tag_min) {
  SpaceQueue& space = *ticket.space;
  std::uint64_t start = space.current_tag, cost = CostOf(ticket);
  for (const Ticket::Charge& charge : ticket.charges) {
    const RateLimit& limit = charge.limiter->limit();
    if (limit.report_only) continue;
    start = std::max(start, space.caller_tags[ticket.caller]);
    if (limit.requests_per_second == 0) continue;
    const std::uint64_t bytes_per_request = limit.bytes_per_second / limit.requests_per_second;
    cost = kRequestOverheadBytes * (1 + (bytes_per_request == 0 ? 0 : ticket.bytes / bytes_per_request));
  }
  ticket.tag = std::max(tag_min, start + cost);
  if (!ticket.charges.empty()) space.caller_tags[ticket.caller] = ticket.tag;
  space.turns.emplace(ticket.tag, ticket.connection);
}

void StartTicket(Ticket& ticket, std::uint64_t now_ns) {
  if (ticket.needs_window) ticket.slot = ticket.space->window.Acquire(now_ns, CostOf(ticket));
  for (Ticket::Charge& charge : ticket.charges) {
    // A limit that only reports is not charged for the excess, so it reports what enforcement would hold back.
    charge.paid = !charge.limiter->limit().report_only || charge.limiter->Allows(now_ns);
    if (charge.paid) charge.advance = charge.limiter->Charge(now_ns, static_cast<double>(ticket.bytes));
    if (!charge.paid) ticket.over_limit = true;
  }
}

void MoveToInbox(Ticket& ticket) {
  Inbox& inbox = *ticket.inbox;
  ticket.state = Ticket::State::kInInbox;
  ticket.position = inbox.tickets.insert(inbox.tickets.end(), &ticket);
  if (inbox.tickets.size() == 1) inbox.notify();
}

}  // namespace

void AdmissionQueue::SetElectionTimeout(std::uint64_t timeout_ns) {
  const std::lock_guard lock(mutex_);
  wait_max_ns_ = std::max(wait_max_ns_, 5 * kSecond + 2 * timeout_ns);
}

std::shared_ptr<SpaceQueue> AdmissionQueue::SpaceNamed(std::string_view name) {
  const std::lock_guard lock(mutex_);
  if (const auto found = spaces_.find(name); found != spaces_.end()) return found->second;
  const auto space = std::make_shared<SpaceQueue>();
  space->name = name;
  return spaces_.emplace(name, space).first->second;
}

void AdmissionQueue::SetLimits(const std::vector<RateLimit>& limits) {
  std::map<std::shared_ptr<SpaceQueue>, std::vector<RateLimit>> by_space;
  for (const RateLimit& limit : limits) by_space[SpaceNamed(limit.space)].push_back(limit);
  const std::lock_guard lock(mutex_);
  std::erase_if(spaces_, [](const auto& entry) { return entry.second.use_count() == 1; });
  for (const auto& [name, space] : spaces_) {
    const std::vector<std::shared_ptr<RateLimiter>> before = std::exchange(space->limiters, {});
    for (const RateLimit& limit : by_space[space]) {
      const auto same = std::ranges::find(before, limit, &RateLimiter::limit);
      space->limiters.push_back(same != before.end() ? *same : std::make_shared<RateLimiter>(limit));
    }
    space->has_limits = !space->limiters.empty();
    const auto is_lifted = [&limiters = space->limiters](const Ticket::Charge& charge) {
      return std::ranges::count(limiters, charge.limiter) == 0;
    };
    for (const auto& [connection, tickets] : space->by_connection) {
      for (Ticket* ticket : tickets) std::erase_if(ticket->charges, is_lifted);
    }
  }
}

bool AdmissionQueue::Enter(Ticket& ticket, std::string_view caller, std::string_view host, bool must_queue,
                           std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  ticket.arrival_ns = now_ns;
  ticket.sequence = ++last_sequence_;
  for (const std::shared_ptr<RateLimiter>& limiter : ticket.space->limiters) {
    if (ticket.is_limitable && limiter->Covers(caller, host)) ticket.charges.push_back({limiter});
  }
  ticket.caller = ticket.space->name + (caller == kAnonymous ? "@" + std::string(host) : "=" + std::string(caller));
  if (ticket.is_release) ticket.awaited_sets = {std::to_string(ticket.connection), ticket.caller};
  if (ticket.may_release) ticket.awaited_sets = {kDuringCongestion + ticket.caller};
  const Obstacle obstacle = FindObstacle(ticket, now_ns);
  if (obstacle == Obstacle::kNone && (!must_queue || ticket.is_release)) {
    StartTicket(ticket, now_ns);
    return true;
  }
  // A small request is refused later than a large one, so that a flood of large writes cannot shut it out.
  const std::uint64_t bytes_max = ticket.bytes > kSmallRequestBytes ? kQueuedBytesMax : kQueuedBytesMax / 4 * 5;
  if (queued_bytes_ + CostOf(ticket) > bytes_max && ticket.start_anyway_after_ns == 0) {
    ticket.refused = true;
    MoveToInbox(ticket);
    return false;
  }
  if (ticket.is_write && !ticket.is_release) {
    ticket.joined_sets = {std::to_string(ticket.connection), ticket.caller};
    const bool is_congested = obstacle != Obstacle::kNone || ticket.space->window.has_waiters;
    if (is_congested && !ticket.may_release) ticket.joined_sets.push_back(kDuringCongestion + ticket.caller);
    for (const std::string& set : ticket.joined_sets) unfinished_writes_.emplace(set, ticket.sequence);
  }
  if (ticket.is_release) ticket.connection = UINT64_MAX - ticket.sequence;  // It gets a queue of its own.
  Enqueue(ticket);
  return false;
}

AdmissionQueue::Obstacle AdmissionQueue::FindObstacle(Ticket& ticket, std::uint64_t now_ns) const {
  const auto has_earlier_write = [&](const std::string& set) {
    const auto oldest = unfinished_writes_.lower_bound({set, 0});
    return oldest != unfinished_writes_.end() && oldest->first == set && oldest->second < ticket.sequence;
  };
  if (std::ranges::any_of(ticket.awaited_sets, has_earlier_write)) return Obstacle::kEarlierWrite;
  for (const Ticket::Charge& charge : ticket.charges) {
    RateLimiter& limiter = *charge.limiter;
    if (limiter.limit().report_only || (!limiter.has_waiters && limiter.Allows(now_ns))) continue;
    limiter.has_waiters = true;
    ticket.over_limit = true;
    return Obstacle::kLimit;
  }
  WriteWindow& window = ticket.space->window;
  if (!ticket.needs_window || (!window.has_waiters && window.HasCapacity(now_ns))) return Obstacle::kNone;
  window.has_waiters = true;
  return Obstacle::kWindow;
}

void AdmissionQueue::Enqueue(Ticket& ticket) {
  SpaceQueue& space = *ticket.space;
  std::list<Ticket*>& tickets = space.by_connection[ticket.connection];
  ticket.state = Ticket::State::kQueued;
  ticket.position = tickets.insert(tickets.end(), &ticket);
  queued_bytes_ += CostOf(ticket);
  if (tickets.size() > 1) return;
  AssignTurn(ticket, 0);
  busy_spaces_.insert(ticket.space);
}

void AdmissionQueue::Dequeue(Ticket& ticket) {
  CHECK(ticket.state == Ticket::State::kQueued);
  SpaceQueue& space = *ticket.space;
  std::list<Ticket*>& tickets = space.by_connection.at(ticket.connection);
  const bool was_first = ticket.position == tickets.begin();
  tickets.erase(ticket.position);
  queued_bytes_ -= CostOf(ticket);
  if (!was_first) return;
  space.turns.erase({ticket.tag, ticket.connection});
  if (tickets.empty()) {
    space.by_connection.erase(ticket.connection);
    return;
  }
  AssignTurn(*tickets.front(), ticket.tag);
}

void AdmissionQueue::Serve(SpaceQueue& space, bool visit_all, std::uint64_t now_ns) {
  space.window.has_waiters = false;
  for (auto turn = space.turns.begin(); turn != space.turns.end();) {
    Ticket& ticket = *space.by_connection.at(turn->second).front();
    const Obstacle obstacle = FindObstacle(ticket, now_ns);
    if (obstacle == Obstacle::kWindow && !visit_all) return;
    const bool starts_anyway = ticket.start_anyway_after_ns != 0 && obstacle != Obstacle::kEarlierWrite;
    std::uint64_t wait_max_ns = obstacle == Obstacle::kLimit ? kLimitWaitMaxNs : wait_max_ns_;
    if (obstacle == Obstacle::kEarlierWrite) wait_max_ns = 2 * wait_max_ns_;  // That write may wait and time out.
    if (starts_anyway) wait_max_ns = ticket.start_anyway_after_ns;
    if (obstacle != Obstacle::kNone && now_ns < ticket.arrival_ns + wait_max_ns) {
      ++turn;
      continue;
    }
    ticket.refused = obstacle != Obstacle::kNone && !starts_anyway;
    if (!ticket.refused) {
      space.current_tag = std::max(space.current_tag, ticket.tag);
      StartTicket(ticket, now_ns);
    }
    Dequeue(ticket);
    MoveToInbox(ticket);
    turn = space.turns.lower_bound({ticket.tag, ticket.connection});
  }
}

void AdmissionQueue::Poll(std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  std::erase_if(busy_spaces_, [&](const std::shared_ptr<SpaceQueue>& space) {
    for (const std::shared_ptr<RateLimiter>& limiter : space->limiters) limiter->has_waiters = false;
    Serve(*space, /*visit_all=*/true, now_ns);
    std::erase_if(space->caller_tags,
                  [&](const auto& entry) { return space->turns.empty() || entry.second <= space->current_tag; });
    return space->turns.empty();
  });
}

Ticket* AdmissionQueue::Take(Inbox& inbox) {
  const std::lock_guard lock(mutex_);
  if (inbox.tickets.empty()) return nullptr;
  Ticket* const ticket = inbox.tickets.front();
  inbox.tickets.pop_front();
  ticket->state = Ticket::State::kTaken;
  return ticket;
}

void AdmissionQueue::Leave(Ticket& ticket, Outcome outcome, std::uint64_t response_bytes, std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  if (ticket.state == Ticket::State::kQueued) Dequeue(ticket);
  if (ticket.state == Ticket::State::kInInbox) ticket.inbox->tickets.erase(ticket.position);
  for (const std::string& set : ticket.joined_sets) unfinished_writes_.erase({set, ticket.sequence});
  for (const Ticket::Charge& charge : ticket.charges) {
    if (!charge.paid) continue;
    // A client without credentials must not use up the limit that the users of a space share.
    const RateLimit& limit = charge.limiter->limit();
    if (outcome == Outcome::kNoCredentials && limit.caller.empty() && limit.host.empty()) {
      charge.limiter->Refund(now_ns, static_cast<double>(ticket.bytes) + charge.advance);
    } else {
      charge.limiter->Settle(now_ns, charge.advance, static_cast<double>(response_bytes));
    }
  }
  WriteWindow& window = ticket.space->window;
  window.Release(now_ns, ticket.slot, outcome == Outcome::kSucceeded);
  if (window.has_waiters && window.HasCapacity(now_ns)) Serve(*ticket.space, /*visit_all=*/false, now_ns);
}

}  // namespace quorate::requests
