#include "client/library/lease.h"

#include <future>
#include <utility>

#include "client/library/call.h"

namespace quorate {
namespace {

using std::chrono::steady_clock;

// Renews one lease until it is ended or the lease is lost.
class LeaseRenewer final : public Client::Core::Operation {
 public:
  LeaseRenewer(Client::Core& core, std::int64_t id, std::chrono::seconds ttl, steady_clock::time_point renewed_at,
               std::stop_source lost)
      : Operation(core, {.timeout = kNoTimeout}),
        id_(id),
        ttl_(ttl),
        renewed_at_(renewed_at),
        lost_(std::move(lost)),
        renew_timer_(core.context()) {}

 private:
  void OnBegin() override { ScheduleRenewal(); }
  bool ends_last() const override { return true; }  // Ending marks the lease lost, and Release skips a lost lease.

  void ScheduleRenewal() {
    renew_timer_.expires_at(renewed_at_ + std::chrono::nanoseconds(ttl_) / 3);
    renew_timer_.async_wait([self = shared_from_this(), this](const boost::system::error_code& error) {
      if (!error && !ended()) Renew();
    });
  }

  void Renew() {
    const auto sent_at = steady_clock::now();
    const auto remaining = renewed_at_ + ttl_ - sent_at;
    if (remaining <= std::chrono::nanoseconds::zero()) return OnLeaseLost();
    client::SendRequest(core(), RenewLease{id_},
                        [self = shared_from_this(), this, sent_at](Reply<LeaseLife> reply) {
                          if (ended()) return;
                          if (!reply.ok() || reply->left.count() <= 0) return OnLeaseLost();
                          renewed_at_ = sent_at;
                          ttl_ = reply->left;
                          ScheduleRenewal();
                        },
                        {.timeout = remaining});
  }

  void OnLeaseLost() { End({ErrorCode::kNotFound, "the lease has run out"}); }

  void OnEnd(const Error* error) override {
    renew_timer_.cancel();
    if (error != nullptr) lost_.request_stop();  // Includes client shutdown, which stops the renewals.
  }

  const std::int64_t id_;
  std::chrono::seconds ttl_;
  steady_clock::time_point renewed_at_;
  std::stop_source lost_;
  boost::asio::steady_timer renew_timer_;
};

}  // namespace

void Lease::Impl::StartRenewing(std::chrono::seconds ttl, steady_clock::time_point renewed_at) {
  renewer_ = std::make_shared<LeaseRenewer>(*core_, id_, ttl, renewed_at, lost_);
  core_->Begin(renewer_);
}

Reply<Done> Lease::Impl::Release() {
  if (released_.exchange(true) || lost_.stop_requested()) return Done{};
  core_->RunAndWait([this] { renewer_->Finish(); });
  const auto promise = std::make_shared<std::promise<Reply<Done>>>();
  client::SendWithMethod(*core_, {client::path::kLeaseRevoke, true, true}, RevokeLease{id_},
                         [promise](Reply<Done> done) { promise->set_value(std::move(done)); });
  if (core_->on_loop()) return Done{};  // A callback must not wait for the response.
  Reply<Done> done = promise->get_future().get();
  // The lease had already expired, or an earlier attempt of this request revoked it.
  if (!done.ok() && done.error().code == ErrorCode::kNotFound) return Done{};
  return done;
}

Lease::Lease(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
Lease::Lease(Lease&&) noexcept = default;
Lease& Lease::operator=(Lease&& other) noexcept {
  std::swap(impl_, other.impl_);
  return *this;
}
Lease::~Lease() {
  if (impl_ != nullptr) (void)impl_->Release();
}

std::int64_t Lease::id() const {
  return impl_->id();
}
std::stop_token Lease::lost() const {
  return impl_->lost();
}
Reply<Done> Lease::Release() {
  return impl_->Release();
}

void client::BeginLease(Client::Core& core, const KeepLease& request, Callback<Lease> then, CallOptions options) {
  const auto sent_at = steady_clock::now();
  // The request is safe to retry: the server chooses the id, and a lease that nobody learns of simply expires.
  SendWithMethod(
      core, {.path = path::kLeaseGrant, .idempotent = true}, GrantLease{request.ttl},
      [&core, sent_at, then = std::move(then)](Reply<LeaseLife> granted) {
        if (!granted.ok()) return then(granted.error());
        const auto impl = std::make_shared<Lease::Impl>(core.shared_from_this(), granted->lease);
        impl->StartRenewing(granted->left, sent_at);
        then(Lease(impl));
      },
      std::move(options));
}

}  // namespace quorate
