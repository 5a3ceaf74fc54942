#include "client/library/call.h"

#include <utility>

#include "client/fence_metadata.h"

namespace quorate::client {
namespace {

// Whether an answer of the server leaves open what became of a write.
bool LeavesOpen(StatusCode code) {
  switch (code) {
    case StatusCode::kUnavailable:
    case StatusCode::kDeadlineExceeded:
    case StatusCode::kCancelled:
    case StatusCode::kUnknown:
    case StatusCode::kInternal:
      return true;
    default:
      return false;
  }
}

net::CallMetadata WithFences(const std::vector<FencingToken>& fences, net::CallMetadata metadata) {
  if (fences.empty()) return metadata;
  std::string list;
  for (const FencingToken& fence : fences) AppendFence(fence.lock, fence.number, &list);
  metadata.emplace_back(kFenceMetadata, list);
  return metadata;
}

class Call final : public Client::Core::Operation, public net::ClientCallHandler, public Members::Waiter {
 public:
  Call(Client::Core& core, const Method& method, std::string message, CallOptions options, ResponseCallback on_response,
       OnError on_error, net::CallMetadata metadata)
      : Operation(core, std::move(options)),
        method_(method),
        message_(std::move(message)),
        metadata_(WithFences(fences(), std::move(metadata))),
        on_response_(std::move(on_response)),
        on_error_(std::move(on_error)) {}

 private:
  void OnBegin() override { Try(); }
  void OnMember() override { Try(); }
  void OnRefused(const Status& why) override { Fail(why, false); }

  void Try() {
    response_.clear();
    link_ = core().members().link();
    call_ = core().members().Start(method_.path, message_, this, left_ns(), false, metadata_);
    if (call_ == nullptr) core().members().Wait(this);
  }

  void OnMessage(std::string_view message) override { response_ = message; }

  void OnDone(const net::CallEnd& end) override {
    call_ = nullptr;
    if (ended()) return Gone();
    const Status& status = end.status;
    Members& members = core().members();
    if (status.ok()) {
      members.Helped();
      return Finish();
    }
    left_open_ = left_open_ || (end.may_have_run && LeavesOpen(status.code()));
    if (!signed_in_again_ && members.ReauthenticateIfExpired(status)) {
      signed_in_again_ = true;
      return members.Wait(this);
    }
    if (!end.may_have_run || (method_.repeatable && status.code() == StatusCode::kUnavailable)) {
      last_ = status;
      members.Leave(link_);
      return members.Wait(this);
    }
    Fail(status, !method_.repeatable && LeavesOpen(status.code()));
  }

  void Fail(const Status& why, bool may_have_happened) {
    End({static_cast<ErrorCode>(why.code()), why.message(), may_have_happened});
  }

  void OnEnd(const Error* why) override {
    const bool waited = waits();
    core().members().Forget(this);
    const ResponseCallback on_response = std::move(on_response_);  // what they hold goes with them
    const OnError on_error = std::move(on_error_);
    if (why == nullptr) {
      if (!on_response(response_)) on_error({ErrorCode::kInternal, "the answer cannot be read", writes()});
      return;
    }
    Error error = *why;
    if (call_ != nullptr) {
      call_->Cancel();
      error.may_have_happened = writes();
    } else if (waited && error.code == ErrorCode::kDeadlineExceeded) {
      // It never got through: that, and why, says more.
      const Status& reason = last_.ok() ? core().members().failure() : last_;
      if (!reason.ok()) error = {ErrorCode::kUnavailable, reason.message()};
    }
    if (method_.writes_once && left_open_) error.may_have_happened = true;
    on_error(std::move(error));
  }
  bool writes() const { return !method_.repeatable || method_.writes_once; }
  bool lingers() const override { return call_ != nullptr; }
  bool parting() const override { return method_.parting; }

  const Method method_;
  const std::string message_;
  const net::CallMetadata metadata_;
  ResponseCallback on_response_;
  OnError on_error_;
  std::string response_;
  std::uint64_t link_ = 0;
  net::ClientCall* call_ = nullptr;
  bool signed_in_again_ = false;
  bool left_open_ = false;  // by any try
  Status last_;             // why it was sent again
};

}  // namespace

void BeginCall(Client::Core& core, const Method& method, std::string message, CallOptions options, ResponseCallback on_response,
               OnError on_error, net::CallMetadata metadata) {
  core.Begin(std::make_shared<Call>(core, method, std::move(message), std::move(options), std::move(on_response),
                                    std::move(on_error), std::move(metadata)),
             method.unhurried);
}

}  // namespace quorate::client
