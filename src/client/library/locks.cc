// Implements quorate/locks.h and partitions.h, except for elections (election.cc) and barriers (barrier.cc).
#include <quorate/locks.h>
#include <unistd.h>

#include <random>
#include <utility>

#include "client/library/call.h"
#include "client/library/partitions.h"
#include "client/library/ticket.h"

namespace quorate {
namespace {

// Applies the caller's timeout and stop token to a lock request. They stop applying once the lock is granted.
class TakeLockOperation final : public Client::Core::Operation {
 public:
  TakeLockOperation(Client::Core& core, TakeLock request, client::PartitionListener on_partitions, Callback<Grant> then,
                    CallOptions options)
      : Operation(core, std::move(options)),
        request_(std::move(request)),
        on_partitions_(std::move(on_partitions)),
        then_(std::move(then)) {}

 private:
  void OnBegin() override {
    const auto ticket = std::make_shared<Grant::Impl>(core(), std::move(request_), std::move(on_partitions_),
                                                      [self = shared_from_this(), this](Reply<Grant> grant) {
                                                        if (!grant.ok()) return End(grant.error());
                                                        Finish();
                                                        std::exchange(then_, {})(std::move(grant));
                                                      });
    ticket_ = ticket;
    core().Begin(ticket);
  }

  void OnEnd(const Error* error) override {
    if (error == nullptr) return;
    if (const auto ticket = ticket_.lock()) ticket->End(*error);
    std::exchange(then_, {})(*error);
  }

  TakeLock request_;
  client::PartitionListener on_partitions_;
  Callback<Grant> then_;
  std::weak_ptr<Grant::Impl> ticket_;
};

}  // namespace

std::uint64_t ThisLockThread() {
  thread_local const std::uint64_t number = [] {
    std::random_device random;
    return std::uint64_t{random()} << 32 | random();
  }();
  return number + static_cast<std::uint64_t>(::getpid());  // Differs from the parent's in a forked child.
}

Grant::Grant(std::shared_ptr<Client::Core> core, std::shared_ptr<Impl> impl)
    : core_(std::move(core)), impl_(std::move(impl)) {}
Grant::Grant(Grant&&) noexcept = default;
Grant& Grant::operator=(Grant&& other) noexcept {
  Grant replaced(std::move(other));  // Releases the old lock now, not when `other` is destroyed.
  std::swap(core_, replaced.core_);
  std::swap(impl_, replaced.impl_);
  return *this;
}
Grant::~Grant() {
  if (impl_ != nullptr) (void)impl_->Release();
}

const FencingToken& Grant::token() const {
  return impl_->token();
}
Condition Grant::StillHeld() const {
  return ModRevision('\0' + ("quorate/fence/" + token().lock)) == token().number;
}
Grant::State Grant::state() const {
  return impl_->state();
}
std::chrono::nanoseconds Grant::left() const {
  return impl_->left();
}
std::stop_token Grant::lost() const {
  return impl_->lost();
}
Reply<Done> Grant::Release() {
  return impl_->Release();
}

void TakeLock::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  if (call.timeout.count() == 0) call.timeout = kNoTimeout;
  core.Begin(std::make_shared<TakeLockOperation>(core, *this, nullptr, std::move(then), std::move(call)));
}
void client::JoinWorkers::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  if (call.timeout.count() == 0) call.timeout = kNoTimeout;
  core.Begin(std::make_shared<TakeLockOperation>(core, lock, on_changes, std::move(then), std::move(call)));
}
void client::ReleasePartitions::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  SendWithMethod(core, {path::kLocksReleasePartitions, true}, *this, std::move(then), std::move(call));
}
void CheckToken::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  client::SendWithMethod(core, {client::path::kLocksCheck, true}, *this, std::move(then), std::move(call));
}
void GuardKeys::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  client::SendWithMethod(core, {client::path::kLocksGuard, true}, *this, std::move(then), std::move(call));
}
void UnguardKeys::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  client::SendWithMethod(core, {client::path::kLocksUnguard, false}, *this, std::move(then), std::move(call));
}

Reply<Grant> Lockable::Lock(CallOptions call) const {
  TakeLock request = request_;
  if (!request.options.thread) request.options.thread = ThisLockThread();
  return client_->Do(std::move(request), std::move(call));
}

Reply<Grant> Lockable::TryLockFor(std::chrono::milliseconds wait, CallOptions call) const {
  Lockable limited = *this;
  limited.request_.wait = wait;
  return limited.Lock(std::move(call));
}

}  // namespace quorate
