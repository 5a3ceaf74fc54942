#include "client/library/ticket.h"

#include <algorithm>
#include <future>
#include <string>
#include <utility>

#include "client/boot_time.h"
#include "client/library/call.h"

namespace quorate {
namespace {

// Each ticket keeps one call open. A member allows 4,096 calls per connection, and renewals must not queue behind the
// tickets.
constexpr std::size_t kTicketsMax = 2'000;
constexpr auto kLockTtlMin = std::chrono::seconds(2);  // The minimum TTL of a lease.
constexpr auto kLockTtlMax = std::chrono::hours(24);
// A lock that is released within this time never sends AwaitEnd.
constexpr auto kAwaitEndDelay = std::chrono::milliseconds(10);
constexpr int kRenewalTriesPerTtl = 10;
constexpr auto kFollowRetryDelay = std::chrono::milliseconds(200);

}  // namespace

Grant::Impl::Impl(Client::Core& core, TakeLock request, client::PartitionListener on_partitions, Callback<Grant> then)
    : Operation(core, {.timeout = kNoTimeout}),
      request_(std::move(request)),
      on_partitions_(std::move(on_partitions)),
      then_(std::move(then)),
      token_{request_.name},
      timer_(core.context()) {}

void Grant::Impl::OnBegin() {
  if (ended()) return Unregister();
  const std::chrono::seconds ttl = request_.options.ttl;
  if (ttl < kLockTtlMin || ttl > kLockTtlMax) {
    return End({ErrorCode::kInvalidArgument, "the TTL of a lock is between 2 seconds and a day"});
  }
  client::LockSessionPool& sessions = core().lock_sessions;
  if (sessions.active_tickets == kTicketsMax) {
    return End({ErrorCode::kResourceExhausted,
                "one client holds and waits for " + std::to_string(kTicketsMax) + " locks at most"});
  }
  ++sessions.active_tickets;
  counted_ = true;
  if (const auto idle = sessions.Take(ttl, client::BootTime())) return StartWithSession(*idle);
  OpenSession();
}

void Grant::Impl::OpenSession() {
  // Safe to retry: a surplus lease simply expires.
  client::SendWithMethod(
      core(), {client::path::kLeaseGrant, true}, GrantLease{request_.options.ttl},
      [self = shared_from_this(), this, sent_at = client::BootTime()](const Reply<LeaseLife>& lease_reply) {
        if (ended()) return;
        if (!lease_reply.ok()) return End(lease_reply.error());
        const client::LockSession session{lease_reply->lease, 0, request_.options.ttl, sent_at};
        // Connecting may have used up half of the TTL. A second attempt is fast, because the client is now connected.
        if (client::BootTime() >= session.doubt_at() && !std::exchange(reopened_, true)) return OpenSession();
        StartWithSession(session);
      });
}

void Grant::Impl::StartWithSession(const client::LockSession& session) {
  session_ = session;
  ++session_.call_number;
  renew_at_ = session_.renew_at();
  Tick();
}

void Grant::Impl::StartLongPoll() {
  std::exchange(cancel_long_poll_, {}).request_stop();
  long_poll_at_ = kNoTimeout;
  long_poll_connection_id_ = core().cluster().connection_id();
  const std::stop_token replaced = cancel_long_poll_.get_token();
  const bool is_worker = on_partitions_ != nullptr;
  if (!granted()) {
    const client::AcquireTicketRequest acquire{request_, session_.lease, session_.call_number, is_worker};
    return client::SendWithMethod(core(), {client::path::kLocksAcquire, true}, acquire,
                                  [self = shared_from_this(), this, replaced](const Reply<client::TicketInfo>& reply) {
                                    if (!replaced.stop_requested()) OnAcquireReply(reply);
                                  },
                                  {kNoTimeout, replaced});
  }
  if (is_worker) return FollowPartitions(replaced);
  client::SendWithMethod(core(), {client::path::kLocksAwaitEnd, true}, client::AwaitEndRequest{request_.name, ticket_},
                         [self = shared_from_this(), this, replaced](const Reply<client::TicketEnd>& end) {
                           if (replaced.stop_requested()) return;
                           if (end.ok()) return End({ErrorCode::kNotFound, end->reason});
                           long_poll_at_ = renew_at_;
                         },
                         {kNoTimeout, replaced});
}

void Grant::Impl::FollowPartitions(const std::stop_token& replaced) {
  const auto on_message = [self = shared_from_this(), this, replaced](std::string_view bytes) {
    client::PartitionChanges changes;
    if (!client::Decode(bytes, &changes)) return false;
    if (replaced.stop_requested()) return true;

    if (!changes.granted.empty()) newest_partition_token_ = changes.granted.back().token;
    changes.worker = {ticket_, session_.lease};
    on_partitions_(std::move(changes));
    return true;
  };
  const auto on_error = [self = shared_from_this(), this, replaced](const Error& error) {
    if (replaced.stop_requested()) return;
    if (error.code == ErrorCode::kNotFound) return End(error);
    long_poll_at_ = client::BootTime() + kFollowRetryDelay;
  };
  client::BeginCall(core(), {.path = client::path::kLocksFollowPartitions, .idempotent = true, .streams = true},
                    client::Encode(client::FollowPartitionsRequest{request_.name, ticket_, newest_partition_token_}),
                    {kNoTimeout, replaced}, on_message, on_error);
}

void Grant::Impl::OnAcquireReply(const Reply<client::TicketInfo>& reply) {
  if (!reply.ok()) {
    if (reply.error().code == ErrorCode::kAlreadyExists) ReturnSession();
    return End(reply.error());
  }
  ticket_ = reply->ticket;
  token_.number = reply->token;
  long_poll_at_ = client::BootTime() + kAwaitEndDelay;
  Tick();
}

bool Grant::Impl::EndIfExpired() {
  const bool expired = client::BootTime() >= session_.lost_at() || loss_->source.stop_requested();
  if (!ended() && expired) {
    End({ErrorCode::kUnavailable,
         std::string(then_ ? "the place in the queue" : "the lock") + " could not be renewed within its TTL"});
  }
  return ended();
}

void Grant::Impl::Tick() {
  if (EndIfExpired()) return;
  const auto now = client::BootTime();
  if (now >= renew_at_) Renew();
  if (now >= long_poll_at_) StartLongPoll();
  if (ended()) return;  // The client is shutting down.
  doubt_at_ = session_.doubt_at();
  loss_->lost_at = session_.lost_at();
  auto next = std::min({renew_at_, long_poll_at_, session_.lost_at()});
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
    core().loss_watchdog.Add(loss_);
    return std::exchange(then_,
                         {})(Grant(core().shared_from_this(), std::static_pointer_cast<Impl>(shared_from_this())));
  }
  const auto& callback = in_doubt ? request_.options.on_in_doubt : request_.options.on_confirmed;
  if (std::exchange(in_doubt_, in_doubt) != in_doubt && callback) callback();
}

void Grant::Impl::Renew() {
  // If the previous renewal is unanswered, fail over without waiting for ClusterConnection's liveness check. That
  // renewal stays open, because the member may only be slow.
  if (renewal_connection_id_) core().cluster().ProbeAndFailOver(*renewal_connection_id_);
  renewal_connection_id_ = core().cluster().connection_id();
  const auto sent_at = client::BootTime();
  renew_at_ = sent_at + session_.ttl / kRenewalTriesPerTtl;
  const auto on_reply = [self = shared_from_this(), this, sent_at](const auto& reply) {
    OnRenewal(sent_at, reply.ok() ? nullptr : &reply.error());
  };
  // Before the grant the ticket id is unknown, and the Acquire may not have arrived yet, so renew the lease instead.
  if (granted())
    return client::SendWithMethod(core(), {client::path::kLocksRenew, true}, ticket_ref(), on_reply, {session_.ttl});
  client::SendRequest(core(), RenewLease{session_.lease},
                      [on_reply](Reply<LeaseLife> lease_reply) {
                        if (lease_reply.ok() && lease_reply->left.count() <= 0)
                          lease_reply = Error{ErrorCode::kNotFound, "its session has ended"};
                        on_reply(lease_reply);
                      },
                      {session_.ttl});
}

void Grant::Impl::OnRenewal(std::chrono::nanoseconds sent_at, const Error* failure) {
  if (EndIfExpired()) return;
  if (failure != nullptr && failure->code == ErrorCode::kNotFound) return End(*failure);
  if (failure != nullptr || sent_at <= session_.renewed_at) return;
  session_.renewed_at = sent_at;
  renew_at_ = session_.renew_at();
  renewal_connection_id_.reset();
  // After a failover, restart the long poll. The old member may never respond, while renewals keep the ticket alive.
  if (long_poll_connection_id_ != core().cluster().connection_id()) long_poll_at_ = {};
  Tick();
}

void Grant::Impl::OnEnd(const Error* error) {
  timer_.cancel();
  cancel_long_poll_.request_stop();
  if (counted_) --core().lock_sessions.active_tickets;
  if (error == nullptr) {
    released_ = true;
    loss_->handled = true;
  } else if (then_) {
    if (session_.lease != 0 && !session_returned_) SendRelease([](const Reply<Done>&) {});
    std::exchange(then_, {})(*error);
  } else {
    lost_error_ = *error;
    loss_->handled = true;
    loss_->source.request_stop();
    if (request_.options.on_lost) request_.options.on_lost(*error);
  }
}

void Grant::Impl::SendRelease(Callback<Done> then) {
  client::SendWithMethod(core(), {client::path::kLocksRelease, true, true}, ticket_ref(), std::move(then));
}

void Grant::Impl::ReturnSession() {
  if (!session_returned_.exchange(true)) core().lock_sessions.Return(session_);
}

Reply<Done> Grant::Impl::Release() {
  if (session_returned_) return Done{};
  core().RunAndWait([this] {
    if (!EndIfExpired()) Finish();
  });
  if (loss_->handled && !released_) return lost_error_;
  const auto promise = std::make_shared<std::promise<Reply<Done>>>();
  auto result = promise->get_future();
  SendRelease([self = shared_from_this(), this, promise](Reply<Done> done) {
    if (done.ok()) ReturnSession();
    promise->set_value(std::move(done));
  });
  return core().on_loop() ? Done{} : result.get();
}

Grant::State Grant::Impl::state() const {
  if (released_) return State::kReleased;
  if (left().count() == 0) return State::kLost;
  return client::BootTime() >= doubt_at_.load() ? State::kInDoubt : State::kHeld;
}

std::chrono::nanoseconds Grant::Impl::left() const {
  if (released_ || loss_->source.stop_requested()) return {};
  return std::max(loss_->lost_at.load() - client::BootTime(), std::chrono::nanoseconds::zero());
}

}  // namespace quorate
