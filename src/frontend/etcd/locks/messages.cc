#include "frontend/etcd/locks/messages.h"

#include <algorithm>
#include <chrono>

#include "base/time_units.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::uint32_t kListedMax = 1'000;
constexpr std::uint32_t kListedTicketsDefault = 100;
constexpr auto kNoSuchMode = static_cast<coord::LockMode>(0xff);

}  // namespace

coord::AcquireLock FromWire(const v1::AcquireRequest& wire) {
  return {.lock = wire.name(),
          .owner = wire.owner(),
          .session = wire.session(),
          .ttl_ms = wire.ttl_ms(),
          .call = wire.call(),
          .thread = wire.thread(),
          .mode = v1::LockMode_IsValid(wire.mode()) ? static_cast<coord::LockMode>(wire.mode()) : kNoSuchMode,
          .places = wire.places(),
          .no_wait = wire.no_wait(),
          .wait_ms = wire.wait_ms()};
}

coord::TicketRef FromWire(const v1::TicketRequest& wire) {
  return {wire.name(), wire.session(), wire.ticket(), wire.call()};
}

coord::ReleasePartitions FromWire(const v1::ReleasePartitionsRequest& wire) {
  return {.ref = {wire.name(), wire.session(), wire.ticket()},
          .tokens = {wire.tokens().begin(), wire.tokens().end()},
          .leaving = wire.leaving(),
          .after_token = wire.after_token()};
}

coord::LocksQuery FromWire(const v1::ListLocksRequest& wire) {
  return {.lock = wire.name(),
          .prefix = wire.prefix(),
          .after = wire.after(),
          .locks_max = wire.limit() == 0 ? kListedMax : std::min(wire.limit(), kListedMax),
          .tickets_max = wire.tickets() == 0 ? kListedTicketsDefault : std::min(wire.tickets(), kListedMax),
          .incidents = wire.incidents()};
}

void ToWire(const coord::Partition& partition, v1::Partition* wire) {
  wire->set_number(partition.number);
  wire->set_token(partition.token);
}

void ToWire(const coord::TicketInfo& ticket, v1::Ticket* wire) {
  wire->set_name(ticket.lock);
  wire->set_ticket(ticket.id);
  wire->set_session(ticket.session);
  wire->set_state(ticket.token == 0 ? v1::Ticket::WAITING : v1::Ticket::HELD);
  wire->set_token(ticket.token);
  wire->set_mode(static_cast<v1::LockMode>(ticket.mode));
  wire->set_places(ticket.places);
  wire->set_owner(ticket.owner);
  wire->set_user(ticket.user);
  wire->set_thread(ticket.thread);
  wire->set_age_ms(ticket.age_ms);
  wire->set_ttl_ms(ticket.ttl_ms);
  wire->set_ttl_left_ms(ticket.ttl_left_ms);
  wire->set_wait_left_ms(ticket.wait_left_ms);
  for (const coord::Partition& partition : ticket.assignment.partitions) ToWire(partition, wire->add_partitions());
  wire->set_stop_from(ticket.assignment.stop_from);
}

void ToWire(const coord::TicketState& state, v1::TicketResponse* wire) {
  ToWire(state.ticket, wire->mutable_ticket());
}
void ToWire(const coord::LocksChanged& changed, v1::ReleaseResponse* wire) {
  wire->set_released(changed.count != 0);
}
void ToWire(const coord::LocksChanged& changed, v1::GuardResponse* wire) {
  wire->set_changed(changed.count != 0);
}
void ToWire(const coord::LocksChanged& changed, v1::BreakResponse* wire) {
  wire->set_broken(changed.count);
}
void ToWire(const coord::TokenInfo& token, v1::CheckResponse* wire) {
  wire->set_holds(token.holds);
  wire->set_may_write(token.may_write);
  wire->set_newest_token(token.newest_token);
  wire->set_now_ms(std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
}

void ToWire(const coord::LockList& list, v1::ListLocksResponse* wire) {
  wire->set_more(list.more);
  for (const coord::LockInfo& lock : list.locks) {
    v1::Lock* out = wire->add_locks();
    out->set_name(lock.name);
    out->set_newest_token(lock.newest_token);
    out->set_holder_count(lock.holder_count);
    out->set_waiter_count(lock.waiter_count);
    for (const coord::TicketInfo& holder : lock.holders) ToWire(holder, out->add_holders());
    for (v1::Ticket& holder : *out->mutable_holders()) holder.set_state(v1::Ticket::HELD);  // Consul's have no token.
    for (const coord::TicketInfo& waiter : lock.waiters) ToWire(waiter, out->add_waiters());
    for (const std::string& prefix : lock.guards) out->add_guards(prefix);
  }
  for (const coord::LockIncident& incident : list.incidents) {
    v1::LockIncident* out = wire->add_incidents();
    out->set_kind(static_cast<v1::LockIncident::Kind>(incident.kind));
    out->set_name(incident.lock);
    out->set_time_ms(NsToMs(incident.wall_time_ns));
    out->set_user(incident.user);
    out->set_who(incident.actor);
    out->set_why(incident.reason);
    out->set_what(incident.description);
  }
}

}  // namespace quorate::frontend::etcd
