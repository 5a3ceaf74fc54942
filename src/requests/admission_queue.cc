#include "requests/admission_queue.h"

#include <algorithm>

#include "base/check.h"
#include "base/limits/capacity.h"

namespace quorate::requests {
namespace {

constexpr std::uint64_t kSmallRequestBytes = 64 << 10;
constexpr std::uint64_t kProbesPerSecond = 100;
constexpr std::uint64_t kProbeBytesPerSecond = 64 << 10;
constexpr std::size_t kProbingCallersMax = 256;

enum class Obstacle : std::uint8_t { kNone, kLimit, kWindow };

std::uint64_t CostOf(const Ticket& ticket) {
  return kRequestOverheadBytes + ticket.bytes;
}

// Gives the first ticket of a lane its turn. A limit on requests alone makes all requests cost the same.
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
  space.turns.emplace(ticket.tag, ticket.lane);
}

// Returns null if the caller has used up its allowance.
std::shared_ptr<RateLimiter> ProbeAllowanceOf(SpaceQueue& space, const std::string& caller, std::uint64_t now_ns) {
  auto& allowances = space.probe_allowances;
  if (!allowances.contains(caller)) {
    if (allowances.size() >= kProbingCallersMax)
      std::erase_if(allowances, [now_ns](const auto& entry) { return entry.second->Allows(now_ns); });
    if (allowances.size() >= kProbingCallersMax) return nullptr;
    allowances[caller] = std::make_shared<RateLimiter>(RateLimit{
        .space = space.name, .requests_per_second = kProbesPerSecond, .bytes_per_second = kProbeBytesPerSecond});
  }
  const std::shared_ptr<RateLimiter>& allowance = allowances.at(caller);
  return allowance->Allows(now_ns) ? allowance : nullptr;
}

void AddCharges(Ticket& ticket, std::string_view caller, std::string_view host, std::uint64_t now_ns) {
  SpaceQueue& space = *ticket.space;
  for (const std::shared_ptr<RateLimiter>& limiter : space.limiters) {
    if (limiter->Covers(caller, host)) ticket.charges.push_back({limiter});
  }
  if (ticket.charges.empty()) return;

  ticket.caller = caller == kAnonymous ? "@" + std::string(host) : "=" + std::string(caller);
  if (const auto allowance = ticket.is_probe ? ProbeAllowanceOf(space, ticket.caller, now_ns) : nullptr)
    ticket.charges = {{allowance}};
  ticket.is_under_limit = std::ranges::any_of(
      ticket.charges, [](const Ticket::Charge& charge) { return !charge.limiter->limit().report_only; });
}

Obstacle FindObstacle(Ticket& ticket, std::uint64_t now_ns) {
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

void AdmissionQueue::SetMemoryLimit(std::uint64_t limit_bytes) {
  queued_bytes_max_ = BufferBytesMax(limit_bytes, kQueuedBytesMax);
}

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
  }

  for (const auto& [lane, tickets] : lanes_) {
    for (Ticket* ticket : tickets) {
      std::erase_if(ticket->charges, [ticket](const Ticket::Charge& charge) {
        return std::ranges::count(ticket->space->limiters, charge.limiter) == 0;
      });
    }
  }
}

bool AdmissionQueue::Enter(Ticket& ticket, std::string_view caller, std::string_view host, bool must_queue,
                           std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  ticket.arrival_ns = now_ns;
  if (ticket.is_limitable) AddCharges(ticket, caller, host, now_ns);
  if (FindObstacle(ticket, now_ns) == Obstacle::kNone && !must_queue) {
    StartTicket(ticket, now_ns);
    return true;
  }

  // A small request is refused later than a large one, so that a flood of large writes cannot shut it out.
  const std::uint64_t bytes_max =
      ticket.bytes > kSmallRequestBytes ? queued_bytes_max_.load() : queued_bytes_max_ / 4 * 5;
  if (queued_bytes_ + CostOf(ticket) > bytes_max && ticket.start_anyway_after_ns == 0) {
    ticket.refused = true;
    MoveToInbox(ticket);
    return false;
  }
  Enqueue(ticket);
  return false;
}

void AdmissionQueue::Enqueue(Ticket& ticket) {
  std::list<Ticket*>& tickets = lanes_[ticket.lane];
  ticket.state = Ticket::State::kQueued;
  ticket.position = tickets.insert(tickets.end(), &ticket);
  queued_bytes_ += CostOf(ticket);
  if (tickets.size() > 1) return;
  AssignTurn(ticket, 0);
  busy_spaces_.try_emplace(ticket.space->name, ticket.space);
}

void AdmissionQueue::Dequeue(Ticket& ticket) {
  CHECK(ticket.state == Ticket::State::kQueued);
  std::list<Ticket*>& tickets = lanes_.at(ticket.lane);
  const bool was_first = ticket.position == tickets.begin();
  tickets.erase(ticket.position);
  queued_bytes_ -= CostOf(ticket);
  if (!was_first) return;

  ticket.space->turns.erase({ticket.tag, ticket.lane});
  if (tickets.empty()) {
    lanes_.erase(ticket.lane);
    return;
  }
  Ticket& next = *tickets.front();
  AssignTurn(next, next.space == ticket.space ? ticket.tag : 0);
  busy_spaces_.try_emplace(next.space->name, next.space);
}

void AdmissionQueue::Serve(SpaceQueue& space, bool visit_all, std::uint64_t now_ns) {
  space.window.has_waiters = false;
  for (auto turn = space.turns.begin(); turn != space.turns.end();) {
    Ticket& ticket = *lanes_.at(turn->second).front();
    const Obstacle obstacle = FindObstacle(ticket, now_ns);
    if (obstacle == Obstacle::kWindow && !visit_all) return;

    const bool starts_anyway = ticket.start_anyway_after_ns != 0;
    std::uint64_t wait_max_ns = obstacle == Obstacle::kLimit ? kLimitWaitMaxNs : wait_max_ns_;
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
    turn = space.turns.lower_bound({ticket.tag, ticket.lane});
  }
}

void AdmissionQueue::Poll(std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  std::erase_if(busy_spaces_, [&](const auto& busy) {
    const std::shared_ptr<SpaceQueue>& space = busy.second;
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
  ReleaseSlot(ticket, outcome == Outcome::kSucceeded, now_ns);
}

void AdmissionQueue::LeaveWindow(Ticket& ticket, std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  ReleaseSlot(ticket, /*succeeded=*/false, now_ns);
}

void AdmissionQueue::ReleaseSlot(Ticket& ticket, bool succeeded, std::uint64_t now_ns) {
  WriteWindow& window = ticket.space->window;
  window.Release(now_ns, std::exchange(ticket.slot, {}), succeeded);
  if (window.has_waiters && window.HasCapacity(now_ns)) Serve(*ticket.space, /*visit_all=*/false, now_ns);
}

}  // namespace quorate::requests
