#include "client/library/ticket.h"

#include <algorithm>
#include <future>
#include <string>
#include <utility>

#include "client/boot_time.h"
#include "client/library/call.h"

namespace quorate {
namespace {

// Each keeps a call open. A member takes 4,096 on a connection, and renewals must not wait behind them.
constexpr std::size_t kTicketsMax = 2'000;
constexpr auto kLockTtlMin = std::chrono::seconds(2);  // a lease's least
constexpr auto kLockTtlMax = std::chrono::hours(24);
constexpr auto kAwaitEndDelay = std::chrono::milliseconds(10);  // what is released sooner is spared the call for its end
constexpr int kRenewalTriesPerTtl = 10;

}  // namespace

Grant::Impl::Impl(Client::Core& core, TakeLock what, Callback<Grant> then)
    : Operation(core, {.timeout = kNoTimeout}),
      what_(std::move(what)),
      then_(std::move(then)),
      token_{what_.name},
      timer_(core.context()) {}

void Grant::Impl::OnBegin() {
  if (ended()) return Gone();
  const std::chrono::seconds ttl = what_.options.ttl;
  if (ttl < kLockTtlMin || ttl > kLockTtlMax) {
    return End({ErrorCode::kInvalidArgument, "the TTL of a lock is between 2 seconds and a day"});
  }
  client::LockSessions& sessions = core().lock_sessions;
  if (sessions.tickets == kTicketsMax) {
    return End({ErrorCode::kResourceExhausted,
                "one client holds and waits for " + std::to_string(kTicketsMax) + " locks at most"});
  }
  ++sessions.tickets;
  counted_ = true;
  if (const auto idle = sessions.Take(ttl, client::BootTime())) return Enter(*idle);
  OpenSession();
}

void Grant::Impl::OpenSession() {
  // Repeatable: a lease too many runs out.
  client::SendWithMethod(core(), {client::path::kLeaseGrant, true}, GrantLease{what_.options.ttl},
                [self = shared_from_this(), this, sent = client::BootTime()](const Reply<LeaseLife>& lease_reply) {
                  if (ended()) return;
                  if (!lease_reply.ok()) return End(lease_reply.error());
                  const client::LockSession session{lease_reply->lease, 0, what_.options.ttl, sent};
                  // Finding a member may have used up its time; now there is one.
                  if (client::BootTime() >= session.doubt_at() && !std::exchange(reopened_, true)) return OpenSession();
                  Enter(session);
                });
}

void Grant::Impl::Enter(const client::LockSession& session) {
  session_ = session;
  ++session_.call;
  renew_at_ = session_.renew_at();
  Tick();
}

void Grant::Impl::Listen() {
  std::exchange(listening_, {}).request_stop();
  listen_at_ = kNoTimeout;
  listening_link_ = core().members().link();
  const std::stop_token replaced = listening_.get_token();
  if (!granted()) {
    return client::SendWithMethod(core(), {client::path::kLocksAcquire, true},
                         client::AcquireTicketRequest{what_, session_.lease, session_.call},
                         [self = shared_from_this(), this, replaced](const Reply<client::TicketSeen>& seen) {
                           if (!replaced.stop_requested()) OnAcquireReply(seen);
                         },
                         {kNoTimeout, replaced});
  }
  client::SendWithMethod(core(), {client::path::kLocksAwaitEnd, true}, client::AwaitTicketEnd{what_.name, ticket_},
                [self = shared_from_this(), this, replaced](const Reply<client::TicketEnd>& end) {
                  if (replaced.stop_requested()) return;
                  if (end.ok()) return End({ErrorCode::kNotFound, end->why});
                  listen_at_ = renew_at_;
                },
                {kNoTimeout, replaced});
}

void Grant::Impl::OnAcquireReply(const Reply<client::TicketSeen>& seen) {
  if (!seen.ok()) {
    if (seen.error().code == ErrorCode::kAlreadyExists) ReturnSession();
    return End(seen.error());
  }
  ticket_ = seen->ticket;
  token_.number = seen->token;
  listen_at_ = client::BootTime() + kAwaitEndDelay;
  Tick();
}

bool Grant::Impl::EndIfLate() {
  if (!ended() && client::BootTime() >= session_.lost_at()) {
    End({ErrorCode::kUnavailable,
         std::string(then_ ? "the place in the queue" : "the lock") + " could not be renewed within its TTL"});
  }
  return ended();
}

void Grant::Impl::Tick() {
  if (EndIfLate()) return;
  const auto now = client::BootTime();
  if (now >= renew_at_) Renew();
  if (now >= listen_at_) Listen();
  if (ended()) return;  // with the client
  doubt_at_ = session_.doubt_at();
  lost_at_ = session_.lost_at();
  auto next = std::min({renew_at_, listen_at_, session_.lost_at()});
  if (granted()) next = std::min(next, now + client::kBootTimePollInterval);
  timer_.expires_after(next - now);
  timer_.async_wait([self = shared_from_this(), this](const boost::system::error_code& error) {
    if (!error) Tick();
  });
  if (granted()) NotifyHolder(now >= session_.doubt_at());
}

void Grant::Impl::NotifyHolder(bool in_doubt) {
  if (then_) {
    if (in_doubt) return;
    return std::exchange(then_,
                         {})(Grant(core().shared_from_this(), std::static_pointer_cast<Impl>(shared_from_this())));
  }
  const auto& callback = in_doubt ? what_.options.on_in_doubt : what_.options.on_confirmed;
  if (std::exchange(in_doubt_, in_doubt) != in_doubt && callback) callback();
}

void Grant::Impl::Renew() {
  // A silent member is left sooner than Members would. The renewal that it has stays open: it may only be slow.
  if (renewing_link_) core().members().Suspect(*renewing_link_);
  renewing_link_ = core().members().link();
  const auto sent = client::BootTime();
  renew_at_ = sent + session_.ttl / kRenewalTriesPerTtl;
  const auto on_reply = [self = shared_from_this(), this, sent](const auto& reply) {
    OnRenewal(sent, reply.ok() ? nullptr : &reply.error());
  };
  // The acquire of one who waits may not have arrived yet, so there is no ticket to name.
  if (granted()) return client::SendWithMethod(core(), {client::path::kLocksRenew, true}, named(), on_reply, {session_.ttl});
  client::SendRequest(core(), RenewLease{session_.lease},
              [on_reply](Reply<LeaseLife> lease_reply) {
                if (lease_reply.ok() && lease_reply->left.count() <= 0) lease_reply = Error{ErrorCode::kNotFound, "its session has ended"};
                on_reply(lease_reply);
              },
              {session_.ttl});
}

void Grant::Impl::OnRenewal(std::chrono::nanoseconds sent, const Error* failure) {
  if (EndIfLate()) return;
  if (failure != nullptr && failure->code == ErrorCode::kNotFound) return End(*failure);
  if (failure != nullptr || sent <= session_.renewed) return;
  session_.renewed = sent;
  renew_at_ = session_.renew_at();
  renewing_link_.reset();
  // A member that was left may never answer, while renewals elsewhere keep the ticket alive.
  if (listening_link_ != core().members().link()) listen_at_ = {};
  Tick();
}

void Grant::Impl::OnEnd(const Error* why) {
  timer_.cancel();
  listening_.request_stop();
  if (counted_) --core().lock_sessions.tickets;
  if (why == nullptr) {
    given_up_ = true;
  } else if (then_) {
    if (session_.lease != 0 && !over_) SendRelease([](const Reply<Done>&) {});
    std::exchange(then_, {})(*why);
  } else {
    why_lost_ = *why;
    lost_.request_stop();
    if (what_.options.on_lost) what_.options.on_lost(*why);
  }
}

void Grant::Impl::SendRelease(Callback<Done> then) {
  client::SendWithMethod(core(), {client::path::kLocksRelease, true, true}, named(), std::move(then));
}

void Grant::Impl::ReturnSession() {
  if (!over_.exchange(true)) core().lock_sessions.Return(session_);
}

Reply<Done> Grant::Impl::Release() {
  if (over_) return Done{};
  core().PerformNow([this] {
    if (!EndIfLate()) Finish();
  });
  if (lost_.stop_requested()) return why_lost_;
  const auto promise = std::make_shared<std::promise<Reply<Done>>>();
  auto result = promise->get_future();
  SendRelease([self = shared_from_this(), this, promise](Reply<Done> done) {
    if (done.ok()) ReturnSession();
    promise->set_value(std::move(done));
  });
  return core().on_loop() ? Done{} : result.get();
}

Grant::State Grant::Impl::state() const {
  if (given_up_) return State::kReleased;
  if (left().count() == 0) return State::kLost;
  return client::BootTime() >= doubt_at_.load() ? State::kInDoubt : State::kHeld;
}

std::chrono::nanoseconds Grant::Impl::left() const {
  if (given_up_ || lost_.stop_requested()) return {};
  return std::max(lost_at_.load() - client::BootTime(), std::chrono::nanoseconds::zero());
}

}  // namespace quorate
