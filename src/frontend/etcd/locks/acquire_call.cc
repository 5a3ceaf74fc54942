#include "frontend/etcd/locks/acquire_call.h"

#include <algorithm>

#include "coord/lock/texts.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/locks/messages.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::uint64_t kBeatsPerTtl = 4;
constexpr std::uint64_t kBeatsUntilDoubt = 2;
constexpr std::uint64_t kBeatsUntilLost = 3;
constexpr int kWithdrawalsMax = 100;
constexpr std::uint64_t kWithdrawAgainNs = 500'000'000;

// The client was judged when it took the ticket, and its token may end while it waits.
coord::RequestContext OwnContext() {
  return {.who = coord::ServerIdentity()};
}

coord::TicketName NameOfTicket(const coord::Ticket& ticket) {
  return {ticket.lock, ticket.session, ticket.id};
}

}  // namespace

void AcquireCall::Begin(std::string_view message) {
  v1::AcquireRequest wire;
  if (!Parse(message, &wire)) return;
  coord::AcquireLock request = FromWire(wire);
  if ((request.session == 0) == (request.ttl_ms == 0)) {
    return Finish(
        Status::InvalidArgument("quorate: a lock needs either a session (a lease's id) or a TTL of 100 ms to one day"));
  }
  if (const Status form = coord::CheckForm(request); !form.ok()) return Finish(form);
  while (request.session == 0) request.session = static_cast<std::int64_t>(wiring().random.Next() >> 1);
  beat_ns_ = request.ttl_ms * 1'000'000 / kBeatsPerTtl;
  if (beat_ns_ != 0) ArmBeat();
  wiring().backend.Propose(ClientContext(), {{}, std::move(request)},
                           Bind([this](const Result<coord::CommandOutcome>& outcome) { OnAcquired(outcome); }));
}

void AcquireCall::OnAcquired(const Result<coord::CommandOutcome>& outcome) {
  if (const Status failed = outcome.ok() ? outcome->status : outcome.status(); !failed.ok()) {
    if (open()) Finish(failed);
    return;
  }
  const auto& state = std::get<coord::TicketState>(outcome->body);
  if (open()) return OnNews(state, outcome->revision);
  if (state.ended.ok()) ticket_ = state.ticket;
  OnOver();
}

void AcquireCall::OnNews(const coord::TicketState& state, Revision revision) {
  if (!state.ended.ok()) {
    ticket_.reset();
    return Finish(state.ended);
  }
  ticket_ = state.ticket;
  const bool granted = ticket_->token != 0;
  // News that was long on its way may be of a grant whose TTL is nearly over: the next renewal tells.
  if (!granted || beats_ < renewed_at_beat_ + kBeatsUntilDoubt) SendState(revision);
  if (!open()) return;
  EndWithoutLeader(!grant_sent_ || beat_ns_ == 0);
  Await(OwnContext(), NameOfTicket(state.ticket), /*or_grant=*/!granted);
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

void AcquireCall::ArmBeat() {
  timer_ = wiring().executor.After(beat_ns_, Bind([this] { Beat(); }));
}

void AcquireCall::Beat() {
  ArmBeat();
  const std::uint64_t silent = ++beats_ - renewed_at_beat_;
  if (!ticket_) return;
  const coord::TicketName name = NameOfTicket(*ticket_);
  const bool unread = call().queued_bytes() > net::kCallQueueCapBytes;
  if (grant_sent_ && (silent >= kBeatsUntilLost || unread)) {
    ticket_.reset();  // not released: a client that does not hear this counts on the whole TTL
    return Finish(
        coord::errors::TicketEnded(name.lock, unread ? "its stream is not read" : "it could not be renewed in time"));
  }
  if (grant_sent_ && silent == kBeatsUntilDoubt) SendState(wiring().backend.cluster().revision, /*in_doubt=*/true);
  wiring().backend.Propose(
      OwnContext(), {{}, coord::RenewLock{name}},
      Bind([this, beat = beats_](const Result<coord::CommandOutcome>& outcome) { OnRenewed(beat, outcome); }));
}

void AcquireCall::OnRenewed(std::uint64_t beat, const Result<coord::CommandOutcome>& outcome) {
  if (!open() || !outcome.ok() || !outcome->status.ok()) return;  // an end comes as news, with its reason
  renewed_at_beat_ = std::max(renewed_at_beat_, beat);
  const coord::TicketInfo& renewed = std::get<coord::TicketState>(outcome->body).ticket;
  if (ticket_->token == 0 || renewed.token == 0 || beats_ >= beat + kBeatsUntilDoubt) return;
  ticket_ = renewed;
  EndWithoutLeader(false);
  SendState(outcome->revision);
}

void AcquireCall::OnOver() {
  if (timer_ != 0) wiring().executor.Cancel(std::exchange(timer_, 0));
  if (!ticket_ || (!streams_while_held_ && ticket_->call != 0)) return;  // a numbered one keeps its place for who asks again
  wiring().executor.Post(Bind([this] { Withdraw(NameOfTicket(*ticket_), kWithdrawalsMax); }));
}

void AcquireCall::Withdraw(const coord::TicketName& name, int attempts) {
  wiring().backend.Propose(OwnContext(), {{}, coord::ReleaseLock{name}},
                           Bind([this, name, attempts](const Result<coord::CommandOutcome>& outcome) {
                             if (outcome.ok() || attempts == 1) return;
                             wiring().executor.After(kWithdrawAgainNs,
                                                     Bind([this, name, attempts] { Withdraw(name, attempts - 1); }));
                           }));
}

}  // namespace quorate::frontend::etcd
