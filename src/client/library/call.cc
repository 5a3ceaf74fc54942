#include "client/library/call.h"

#include <utility>

#include "client/fence_metadata.h"
#include "client/outcome.h"

namespace quorate::client {
namespace {

net::CallMetadata WithFences(const std::vector<FencingToken>& fences, net::CallMetadata metadata) {
  if (fences.empty()) return metadata;
  std::string list;
  for (const FencingToken& fence : fences) AppendFence(fence.lock, fence.number, &list);
  metadata.emplace_back(kFenceMetadata, list);
  return metadata;
}

class Call final : public Client::Core::Operation, public net::ClientCallHandler, public ClusterConnection::Waiter {
 public:
  Call(Client::Core& core, const Method& method, std::string message, CallOptions options, ResponseCallback on_response,
       ErrorCallback on_error, net::CallMetadata metadata)
      : Operation(core, std::move(options)),
        method_(method),
        message_(std::move(message)),
        metadata_(WithFences(fences(), std::move(metadata))),
        on_response_(std::move(on_response)),
        on_error_(std::move(on_error)) {
    if (method.needs_leader) metadata_.emplace_back(kRequireLeaderMetadata, "true");
  }

 private:
  void OnBegin() override { StartAttempt(); }
  void OnConnected() override { StartAttempt(); }
  void OnAuthFailed(const Status& status) override { Fail(status, false); }

  void StartAttempt() {
    response_.clear();
    connection_id_ = core().cluster().connection_id();
    call_ = core().cluster().Start(method_.path, message_, this, remaining_ns(), false, metadata_);
    if (call_ == nullptr) core().cluster().AddWaiter(this);
  }

  void OnMessage(std::string_view message) override { response_ = message; }

  void OnDone(const net::CallEnd& received) override {
    call_ = nullptr;
    if (ended()) return Unregister();
    const net::CallEnd end = WithReason(received);
    const Status& status = end.status;
    ClusterConnection& cluster = core().cluster();
    if (status.ok()) {
      cluster.ResetBackoff();
      return Finish();
    }
    const bool refused = !end.may_have_run || (method_.needs_leader && IsRefusedWithoutLeader(method_.path, end));
    const bool unknown = !refused && IsOutcomeUnknown(end);
    outcome_unknown_ = outcome_unknown_ || unknown;
    if (!reauthenticated_ && cluster.ReauthenticateIfExpired(status)) {
      reauthenticated_ = true;
      return cluster.AddWaiter(this);
    }
    if (refused || (method_.idempotent && status.code() == StatusCode::kUnavailable)) {
      last_error_ = status;
      cluster.FailOver(connection_id_);
      return cluster.AddWaiter(this);
    }
    Fail(status, !method_.idempotent && unknown);
  }

  void Fail(const Status& status, bool may_have_happened) {
    End({static_cast<ErrorCode>(status.code()), status.message(), may_have_happened});
  }

  void OnEnd(const Error* error) override {
    const bool was_waiting = is_waiting();
    core().cluster().RemoveWaiter(this);
    const ResponseCallback on_response = std::move(on_response_);  // Frees the captures on return.
    const ErrorCallback on_error = std::move(on_error_);
    if (error == nullptr) {
      if (!on_response(response_)) on_error({ErrorCode::kInternal, "the answer cannot be read", writes()});
      return;
    }
    Error reported = *error;
    if (call_ != nullptr) {
      call_->Cancel();
      reported.may_have_happened = writes();
    } else if (was_waiting && reported.code == ErrorCode::kDeadlineExceeded) {
      // The call timed out while waiting for a connection. The connection error is more useful than the timeout.
      const Status& reason = last_error_.ok() ? core().cluster().last_error() : last_error_;
      if (!reason.ok()) reported = {ErrorCode::kUnavailable, reason.message()};
    }
    if (method_.deduplicated && outcome_unknown_) reported.may_have_happened = true;
    on_error(std::move(reported));
  }
  bool writes() const { return !method_.idempotent || method_.deduplicated; }
  bool has_open_calls() const override { return call_ != nullptr; }
  bool blocks_shutdown() const override { return method_.blocks_shutdown; }

  const Method method_;
  const std::string message_;
  net::CallMetadata metadata_;
  ResponseCallback on_response_;
  ErrorCallback on_error_;
  std::string response_;
  std::uint64_t connection_id_ = 0;
  net::ClientCall* call_ = nullptr;
  bool reauthenticated_ = false;
  bool outcome_unknown_ = false;  // Some attempt may have taken effect.
  Status last_error_;             // The cause of the last retry.
};

}  // namespace

void BeginCall(Client::Core& core, const Method& method, std::string message, CallOptions options,
               ResponseCallback on_response, ErrorCallback on_error, net::CallMetadata metadata) {
  core.Begin(std::make_shared<Call>(core, method, std::move(message), std::move(options), std::move(on_response),
                                    std::move(on_error), std::move(metadata)),
             method.defer_wake);
}

}  // namespace quorate::client
