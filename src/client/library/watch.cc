#include "client/library/watch.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <utility>

#include "client/cluster_call.h"
#include "client/error_reasons.h"
#include "client/library/wire.h"
#include "client/paths.h"

namespace quorate {
namespace client {
namespace {

// Returns whether a retry on any member would fail in the same way.
bool IsPermanentError(StatusCode code) {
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

class RunningWatch final : public Client::Core::Operation, private ClusterCall {
 public:
  RunningWatch(Client::Core& core, Watch request, Callback<Changes> on_changes)
      : Operation(core, {.timeout = kNoTimeout}),
        ClusterCall(core.cluster(), path::kWatch,
                    {.kind = CallPolicy::Kind::kStream, .idempotent = true, .needs_leader = true}),
        request_(std::move(request)),
        on_changes_(std::make_shared<Callback<Changes>>(std::move(on_changes))) {}

 private:
  void OnBegin() override { Start(); }
  std::string MakeRequest() override { return Encode(request_); }

  void OnStreamMessage(std::string_view bytes) override {
    WatchMessage message;
    if (!Decode(bytes, &message)) return End({ErrorCode::kInternal, "an event cannot be read"});
    if (message.canceled) return OnCanceled(message);
    if (message.created && !FollowHistory(message)) return;
    has_new_token_ = false;
    const Changes& changes = message.changes;
    if (!changes.events.empty()) {
      request_.from_revision = changes.events.back().item.mod_revision + 1;
      const auto callback = on_changes_;  // Keeps the callback alive if it ends this watch.
      return (*callback)(std::move(message.changes));
    }
    // If the watch starts at a past revision, the "created" response does not mean that the watch has caught up.
    if (!message.created || request_.from_revision == 0) {
      request_.from_revision = std::max(request_.from_revision, changes.revision + 1);
    }
  }

  // If the store has another history than before, ends the watch as a compaction would, and returns false.
  bool FollowHistory(const WatchMessage& created) {
    const auto differ = [](std::uint64_t known, std::uint64_t now) { return known != 0 && now != 0 && known != now; };
    if (differ(cluster_id_, created.cluster) || differ(history_id_, created.history)) {
      Error error{ErrorCode::kOutOfRange, "the store has another history now, as after a restore"};
      error.compacted_revision = created.changes.revision;
      End(error);
      return false;
    }
    cluster_id_ = created.cluster;
    if (created.history != 0) history_id_ = created.history;
    return true;
  }

  void OnCanceled(const WatchMessage& message) {
    if (message.compacted_revision != 0) {
      Error error{ErrorCode::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"};
      error.compacted_revision = message.compacted_revision;
      return End(error);
    }
    // The reason wraps the error: "rpc error: code = PermissionDenied desc = etcdserver: permission denied".
    const std::string reason =
        message.reason.substr(std::min(message.reason.find("etcdserver: "), message.reason.size()));
    const Status refusal = WithReason(Status(StatusCode::kCancelled, reason));
    if (!has_new_token_ && core().cluster().ReauthenticateIfExpired(refusal)) {
      has_new_token_ = true;
      Start();
      return;
    }
    const bool denied = refusal.reason() == Reason::kPermissionDenied;
    End({denied ? ErrorCode::kPermissionDenied : ErrorCode::kCancelled, reason.empty() ? message.reason : reason});
  }

  void OnResult(const net::CallEnd& end, std::optional<std::string>) override {
    const bool login_failed = !end.has_grpc_status && !end.may_have_run;
    if (login_failed || IsPermanentError(end.status.code())) {
      End({static_cast<ErrorCode>(end.status.code()), end.status.message()});
    } else {
      LeaveMember();
      Start();
    }
  }

  void OnEnd(const Error* error) override {
    Cancel();
    const auto callback = std::exchange(on_changes_, nullptr);
    if (error != nullptr) (*callback)(*error);
  }

  Watch request_;                                  // from_revision advances to the resume revision.
  std::shared_ptr<Callback<Changes>> on_changes_;  // Null after the watch has ended.
  std::uint64_t cluster_id_ = 0;                   // Zero until a member has reported it, like history_id_.
  std::uint64_t history_id_ = 0;
  bool has_new_token_ = false;
};

}  // namespace

std::shared_ptr<Client::Core::Operation> BeginWatch(Client::Core& core, Watch request, Callback<Changes> on_changes) {
  auto watch = std::make_shared<RunningWatch>(core, std::move(request), std::move(on_changes));
  core.Begin(watch);
  return watch;
}

}  // namespace client

// Connects a Watcher to its operation, and buffers the changes for Next.
class Watcher::Impl {
 public:
  explicit Impl(std::shared_ptr<Client::Core> core) : core_(std::move(core)) {}
  void SetOperation(std::shared_ptr<Client::Core::Operation> operation) { operation_ = std::move(operation); }

  void Add(Reply<Changes> changes) {
    const std::lock_guard lock(mutex_);
    queue_.push_back(std::move(changes));
    changes_available_.notify_one();
  }

  Reply<Changes> Next(std::chrono::nanoseconds timeout) {
    if (core_->on_loop()) return Error{ErrorCode::kFailedPrecondition, "a callback cannot wait for the client"};
    std::unique_lock lock(mutex_);
    const auto has_more = [this] { return !queue_.empty(); };
    if (timeout == kNoTimeout) {
      changes_available_.wait(lock, has_more);
    } else if (!changes_available_.wait_for(lock, timeout, has_more)) {
      return Error{ErrorCode::kDeadlineExceeded, "nothing has changed"};
    }
    if (!queue_.front().ok()) return queue_.front();  // An error stays queued for later calls.
    Reply<Changes> next = std::move(queue_.front());
    queue_.pop_front();
    return next;
  }

  void End() {
    core_->RunAndWait([this] { operation_->Finish(); });
  }

 private:
  const std::shared_ptr<Client::Core> core_;  // Must outlive operation_.
  std::shared_ptr<Client::Core::Operation> operation_;
  std::mutex mutex_;
  std::condition_variable changes_available_;
  std::deque<Reply<Changes>> queue_;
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
  // A weak pointer avoids a reference cycle between the Impl and its operation.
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
