#include "client/library/call.h"

#include <optional>
#include <utility>

#include "client/cluster_call.h"
#include "client/fence_metadata.h"

namespace quorate::client {
namespace {

net::CallMetadata WithFences(const std::vector<FencingToken>& fences, net::CallMetadata metadata) {
  if (fences.empty()) return metadata;
  std::string list;
  for (const FencingToken& fence : fences) AppendFence(fence.lock, fence.number, &list);
  metadata.emplace_back(kFenceMetadata, list);
  return metadata;
}

class Call final : public Client::Core::Operation, private ClusterCall {
 public:
  Call(Client::Core& core, const Method& method, std::string message, CallOptions options, ResponseCallback on_response,
       ErrorCallback on_error, net::CallMetadata metadata)
      : Operation(core, std::move(options)),
        ClusterCall(core.cluster(), method.path,
                    {.kind = method.streams ? CallPolicy::Kind::kDownload : CallPolicy::Kind::kUnary,
                     .idempotent = method.idempotent,
                     .needs_leader = method.needs_leader},
                    WithFences(fences(), std::move(metadata))),
        method_(method),
        message_(std::move(message)),
        on_response_(std::move(on_response)),
        on_error_(std::move(on_error)) {}

 private:
  void OnBegin() override { Start(deadline_ns()); }
  std::string MakeRequest() override { return message_; }

  void OnStreamMessage(std::string_view message) override {
    if (!on_response_(message)) End({ErrorCode::kInternal, "the answer cannot be read"});
  }

  void OnResult(const net::CallEnd& end, std::optional<std::string> response) override {
    if (end.status.ok() && method_.streams) {
      End({ErrorCode::kUnavailable, "the member has ended the stream"});
    } else if (end.status.ok()) {
      response_ = std::move(response).value_or("");
      Finish();
    } else {
      End({static_cast<ErrorCode>(end.status.code()), end.status.message()});
    }
  }

  void OnEnd(const Error* error) override {
    const ResponseCallback on_response = std::move(on_response_);  // Frees the captures on return.
    const ErrorCallback on_error = std::move(on_error_);
    if (error == nullptr) {
      if (!on_response(response_)) on_error({ErrorCode::kInternal, "the answer cannot be read", writes()});
      return;
    }

    // If the call timed out while waiting for a connection, the connection's error is more useful than the timeout.
    Error reported = *error;
    if (is_waiting() && reported.code == ErrorCode::kDeadlineExceeded && !wait_error().ok())
      reported = {ErrorCode::kUnavailable, wait_error().message()};
    reported.may_have_happened = writes() && (is_open() || outcome_unknown());
    Cancel();
    on_error(std::move(reported));
  }
  bool writes() const { return !method_.idempotent || method_.deduplicated; }
  bool blocks_shutdown() const override { return method_.blocks_shutdown; }

  const Method method_;
  const std::string message_;
  ResponseCallback on_response_;
  ErrorCallback on_error_;
  std::string response_;
};

}  // namespace

void BeginCall(Client::Core& core, const Method& method, std::string message, CallOptions options,
               ResponseCallback on_response, ErrorCallback on_error, net::CallMetadata metadata) {
  core.Begin(std::make_shared<Call>(core, method, std::move(message), std::move(options), std::move(on_response),
                                    std::move(on_error), std::move(metadata)),
             method.defer_wake);
}

}  // namespace quorate::client
