#include "client/library/watch.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "client/library/wire.h"
#include "client/paths.h"

namespace quorate {
namespace client {
namespace {

// Of an answer that would be the same at every other member, now and later.
bool IsFinal(StatusCode code) {
  switch (code) {
    case StatusCode::kInvalidArgument:
    case StatusCode::kPermissionDenied:
    case StatusCode::kUnauthenticated:
    case StatusCode::kUnimplemented:
    case StatusCode::kFailedPrecondition:
    case StatusCode::kNotFound:
      return true;
    default:
      return false;
  }
}

class RunningWatch final : public Client::Core::Operation, public net::ClientCallHandler, public Members::Waiter {
 public:
  RunningWatch(Client::Core& core, Watch what, Callback<Changes> on_changes)
      : Operation(core, {.timeout = kNoTimeout}),
        what_(std::move(what)),
        on_changes_(std::make_shared<Callback<Changes>>(std::move(on_changes))) {}

 private:
  void OnBegin() override { Try(); }
  void OnMember() override { Try(); }
  void OnRefused(const Status& why) override { End({static_cast<ErrorCode>(why.code()), why.message()}); }

  void Try() {
    link_ = core().members().link();
    call_ = core().members().Start(path::kWatch, Encode(what_), this, 0, true);
    if (call_ == nullptr) core().members().Wait(this);
  }

  void OnMessage(std::string_view message) override {
    if (ended()) return;
    WatchNews news;
    if (!Decode(message, &news)) return End({ErrorCode::kInternal, "an event cannot be read"});
    if (news.canceled) return OnCanceled(news);
    core().members().Helped();
    signed_in_again_ = false;
    const Changes& changes = news.changes;
    if (!changes.events.empty()) {
      what_.from_revision = changes.events.back().item.mod_revision + 1;
      const auto callback = on_changes_;  // it may end this
      return (*callback)(std::move(news.changes));
    }
    // Of a watch that begins with the past, the first word says nothing about how far it is.
    if (!news.created || what_.from_revision == 0) {
      what_.from_revision = std::max(what_.from_revision, changes.revision + 1);
    }
  }

  void OnCanceled(const WatchNews& news) {
    if (news.compacted_revision != 0) {
      Error error{ErrorCode::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"};
      error.compacted_revision = news.compacted_revision;
      return End(error);
    }
    // The server quotes its refusal: "rpc error: code = PermissionDenied desc = etcdserver: permission denied".
    const std::string reason = news.reason.substr(std::min(news.reason.find("etcdserver: "), news.reason.size()));
    if (!signed_in_again_ && core().members().ReauthenticateIfExpired({StatusCode::kUnauthenticated, reason})) {
      signed_in_again_ = true;
      return call_->Cancel();  // and from OnDone to the next try
    }
    const bool denied = reason.find("permission denied") != std::string::npos;
    End({denied ? ErrorCode::kPermissionDenied : ErrorCode::kCancelled, reason.empty() ? news.reason : reason});
  }

  void OnDone(const net::CallEnd& end) override {
    call_ = nullptr;
    if (ended()) return Gone();
    Members& members = core().members();
    const bool reauthenticating = !signed_in_again_ && members.ReauthenticateIfExpired(end.status);
    signed_in_again_ = signed_in_again_ || reauthenticating;
    if (!reauthenticating && IsFinal(end.status.code())) return OnRefused(end.status);
    if (!reauthenticating && end.status.code() != StatusCode::kCancelled) members.Leave(link_);
    members.Wait(this);
  }

  void OnEnd(const Error* why) override {
    core().members().Forget(this);
    if (call_ != nullptr) call_->Cancel();
    const auto callback = std::exchange(on_changes_, nullptr);
    if (why != nullptr) (*callback)(*why);
  }
  bool lingers() const override { return call_ != nullptr; }

  Watch what_;                                     // its from_revision follows what was seen
  std::shared_ptr<Callback<Changes>> on_changes_;  // until it has ended
  std::uint64_t link_ = 0;
  net::ClientCall* call_ = nullptr;
  bool signed_in_again_ = false;
};

}  // namespace

std::shared_ptr<Client::Core::Operation> BeginWatch(Client::Core& core, Watch what, Callback<Changes> on_changes) {
  auto watch = std::make_shared<RunningWatch>(core, std::move(what), std::move(on_changes));
  core.Begin(watch);
  return watch;
}

}  // namespace client

// What a Watcher and its operation share.
class Watcher::Impl {
 public:
  explicit Impl(std::shared_ptr<Client::Core> core) : core_(std::move(core)) {}
  void SetOperation(std::shared_ptr<Client::Core::Operation> operation) { operation_ = std::move(operation); }

  void Add(Reply<Changes> changes) {
    const std::lock_guard lock(mutex_);
    waiting_.push_back(std::move(changes));
    more_.notify_one();
  }

  Reply<Changes> Next(std::chrono::nanoseconds timeout) {
    if (core_->on_loop()) return Error{ErrorCode::kFailedPrecondition, "a callback cannot wait for the client"};
    std::unique_lock lock(mutex_);
    const auto has_more = [this] { return !waiting_.empty(); };
    if (timeout == kNoTimeout) {
      more_.wait(lock, has_more);
    } else if (!more_.wait_for(lock, timeout, has_more)) {
      return Error{ErrorCode::kDeadlineExceeded, "nothing has changed"};
    }
    if (!waiting_.front().ok()) return waiting_.front();  // and so it stays
    Reply<Changes> next = std::move(waiting_.front());
    waiting_.pop_front();
    return next;
  }

  void End() {
    core_->PerformNow([this] { operation_->Finish(); });
  }

 private:
  const std::shared_ptr<Client::Core> core_;  // outlives its operation
  std::shared_ptr<Client::Core::Operation> operation_;
  std::mutex mutex_;
  std::condition_variable more_;
  std::deque<Reply<Changes>> waiting_;
};

Watcher::Watcher(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
Watcher::Watcher(Watcher&&) noexcept = default;
Watcher& Watcher::operator=(Watcher&& other) noexcept {
  std::swap(impl_, other.impl_);
  return *this;
}
Watcher::~Watcher() {
  if (impl_ != nullptr) impl_->End();
}

Reply<Changes> Watcher::Next(std::chrono::nanoseconds timeout) {
  return impl_->Next(timeout);
}

Watcher Client::Watch(quorate::Watch what) {
  const auto impl = std::make_shared<Watcher::Impl>(core_);
  // Its callback knows it weakly: else the two would keep each other.
  impl->SetOperation(client::BeginWatch(*core_, std::move(what), [weak = std::weak_ptr(impl)](Reply<Changes> changes) {
    if (const auto shared = weak.lock()) shared->Add(std::move(changes));
  }));
  return Watcher(impl);
}

Watcher Client::Watch(quorate::Watch what, Callback<Changes> on_changes) {
  const auto impl = std::make_shared<Watcher::Impl>(core_);
  impl->SetOperation(client::BeginWatch(*core_, std::move(what), std::move(on_changes)));
  return Watcher(impl);
}

}  // namespace quorate
