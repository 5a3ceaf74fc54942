#include "frontend/etcd/locks/acquire_call.h"

#include <algorithm>

#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/lock/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/locks/messages.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::uint64_t kTicksPerTtl = 4;
constexpr std::uint64_t kTicksUntilDoubt = 2;
constexpr std::uint64_t kTicksUntilLost = 3;
constexpr int kWithdrawAttemptsMax = 100;
constexpr std::uint64_t kWithdrawRetryNs = 500 * kMillisecond;

// Follow-up commands run as the server. The client was authorized when it took the ticket, and its auth token may
// expire while it waits.
coord::RequestContext ServerContext() {
  return {.who = coord::ServerIdentity()};
}

coord::TicketRef NameOfTicket(const coord::Ticket& ticket) {
  return {ticket.lock, ticket.session, ticket.id};
}

}  // namespace

void AcquireCall::OnRequest(std::string_view message) {
  v1::AcquireRequest wire;
  if (!Parse(message, &wire)) return;
  coord::AcquireLock request = FromWire(wire);
  if ((request.session == 0) == (request.ttl_ms == 0)) {
    return Finish(
        Status::InvalidArgument("quorate: a lock needs either a session (a lease's id) or a TTL of 100 ms to one day"));
  }
  if (const Status validation = coord::ValidateCommand(request); !validation.ok()) return Finish(validation);
  while (request.session == 0) request.session = static_cast<std::int64_t>(wiring().random.Next() >> 1);
  tick_ns_ = request.ttl_ms * kMillisecond / kTicksPerTtl;
  if (tick_ns_ != 0) ScheduleTick();
  wiring().backend.Propose(ClientContext(), {{}, std::move(request)},
                           Bind([this](const Result<coord::CommandOutcome>& outcome) { OnAcquired(outcome); }));
}

void AcquireCall::OnAcquired(const Result<coord::CommandOutcome>& outcome) {
  if (const Status status = outcome.ok() ? outcome->status : outcome.status(); !status.ok()) {
    if (open()) Finish(status);
    return;
  }
  const auto& state = std::get<coord::TicketState>(outcome->body);
  if (open()) return OnTicketUpdate(state, outcome->revision);
  if (state.end_status.ok()) ticket_ = state.ticket;
  OnClosed();
}

void AcquireCall::OnTicketUpdate(const coord::TicketState& state, Revision revision) {
  if (!state.end_status.ok()) {
    ticket_.reset();
    return Finish(state.end_status);
  }
  ticket_ = state.ticket;
  const bool granted = ticket_->token != 0;
  // A delayed update may report a grant whose TTL is nearly over. In that case, wait for the next renewal to report it.
  if (!granted || ticks_ < renewed_at_tick_ + kTicksUntilDoubt) SendState(revision);
  if (!open()) return;
  SetRequireLeader(!grant_sent_ || tick_ns_ == 0);
  AwaitUpdate(ServerContext(), NameOfTicket(state.ticket), /*or_grant=*/!granted);
}

// The ticket exists by now, but an error such as RESOURCE_EXHAUSTED tells the client that its request had no effect.
// UNAVAILABLE without a reason leaves the outcome open. If the space was deleted, the ticket is gone too.
void AcquireCall::OnAwaitFailed(const Status& status) {
  if (grant_sent_) ticket_.reset();  // Not released, because the holder relies on its TTL or lease.
  Finish(status.reason() == Reason::kSpaceDeleted ? status : Status::Unavailable(status.message()));
}

void AcquireCall::SendState(Revision revision, bool in_doubt) {
  grant_sent_ = ticket_->token != 0;
  if (!streams_while_held_ && !grant_sent_) return;
  v1::TicketResponse wire;
  ToWire(*ticket_, wire.mutable_ticket());
  if (in_doubt) wire.mutable_ticket()->set_state(v1::Ticket::IN_DOUBT);
  FillHeader(wiring().backend, revision, wire.mutable_header());
  call().Send(wire.SerializeAsString());
  if (streams_while_held_) return;
  ticket_.reset();
  Finish({});
}

void AcquireCall::ScheduleTick() {
  timer_ = wiring().executor.After(tick_ns_, Bind([this] { OnTick(); }));
}

void AcquireCall::OnTick() {
  ScheduleTick();
  const std::uint64_t ticks_since_renewal = ++ticks_ - renewed_at_tick_;
  if (!ticket_) return;
  const coord::TicketRef name = NameOfTicket(*ticket_);
  const bool stream_full = call().queued_bytes() > net::kCallQueueCapBytes;
  if (grant_sent_ && (ticks_since_renewal >= kTicksUntilLost || stream_full)) {
    ticket_.reset();  // Not released, because a client that misses this error relies on the full TTL.
    return Finish(coord::errors::TicketEnded(
        name.lock, stream_full ? "its stream is not read" : "it could not be renewed in time"));
  }
  if (grant_sent_ && ticks_since_renewal == kTicksUntilDoubt)
    SendState(wiring().backend.cluster().revision, /*in_doubt=*/true);
  wiring().backend.Propose(
      ServerContext(), {{}, coord::RenewLock{name}},
      Bind([this, tick = ticks_](const Result<coord::CommandOutcome>& outcome) { OnRenewed(tick, outcome); }));
}

void AcquireCall::OnRenewed(std::uint64_t tick, const Result<coord::CommandOutcome>& outcome) {
  if (!open() || !outcome.ok() || !outcome->status.ok()) return;  // AwaitUpdate reports an ended ticket.
  renewed_at_tick_ = std::max(renewed_at_tick_, tick);
  const coord::TicketInfo& renewed = std::get<coord::TicketState>(outcome->body).ticket;
  if (ticket_->token == 0 || renewed.token == 0 || ticks_ >= tick + kTicksUntilDoubt) return;
  ticket_ = renewed;
  SetRequireLeader(false);
  SendState(outcome->revision);
}

// A held lock is not released, because its holder has not asked for that and relies on the full TTL.
void AcquireCall::OnServerStopping() {
  if (grant_sent_) ticket_.reset();
}

void AcquireCall::OnClosed() {
  if (timer_ != 0) wiring().executor.Cancel(std::exchange(timer_, 0));
  if (!ticket_ || (!streams_while_held_ && ticket_->call != 0))
    return;  // A numbered Acquire keeps its place for the client's retry.
  wiring().executor.Post(Bind([this] { Withdraw(NameOfTicket(*ticket_), kWithdrawAttemptsMax); }));
}

void AcquireCall::Withdraw(const coord::TicketRef& name, int attempts) {
  wiring().backend.Propose(ServerContext(), {{}, coord::ReleaseLock{name}},
                           Bind([this, name, attempts](const Result<coord::CommandOutcome>& outcome) {
                             if (outcome.ok() || attempts == 1) return;
                             wiring().executor.After(kWithdrawRetryNs,
                                                     Bind([this, name, attempts] { Withdraw(name, attempts - 1); }));
                           }));
}

}  // namespace quorate::frontend::etcd
