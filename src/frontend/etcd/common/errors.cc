#include "frontend/etcd/common/errors.h"

#include "base/limits/refusals.h"
#include "base/quantities.h"
#include "coord/errors.h"
#include "frontend/etcd/common/passwords.h"
#include "requests/request.h"

namespace quorate::frontend::etcd {
namespace {

std::optional<Limit> LimitThatRefused(const Status& status) {
  switch (status.reason()) {
    case Reason::kTooManyOps:
    case Reason::kReadsTooMuch:
      return Limit::kTransactionSize;
    case Reason::kRequestTooLarge:
      return Limit::kRequestSize;
    case Reason::kAnswerTooLarge:
      return Limit::kResponseSize;
    case Reason::kNoSpace:
    case Reason::kDiskFull:
      return Limit::kStorage;
    default:
      break;
  }
  if (status.code() != StatusCode::kResourceExhausted) return std::nullopt;
  return status.reason() == Reason::kTooManyRequests ? Limit::kPendingRequests : Limit::kObjects;
}

}  // namespace

void FinishCall(net::ServerCall& call, const Status& status) {
  const std::optional<Limit> limit = status.ok() ? std::nullopt : LimitThatRefused(status);
  if (limit) CountRefusal(*limit, call.peer());
  const Reason reason = status.reason();
  const bool is_denied = reason == Reason::kUserNameEmpty || reason == Reason::kAuthFailed;
  if (is_denied && call.request() != nullptr) call.request()->denied = true;  // Their status codes do not say so.
  call.Finish(status);
}

Status RequestTooLarge() {
  return {StatusCode::kInvalidArgument, "etcdserver: request is too large", Reason::kRequestTooLarge};
}

Status TooManyRequests() {
  return coord::errors::TooManyRequests();
}

Status NoLeader() {
  return Status::Unavailable("etcdserver: no leader");
}

Status MemberDegraded() {
  return Status::Unavailable("quorate: this member is degraded: use another one");
}

Status ServerStopped() {
  return Status::Unavailable("etcdserver: server stopped");
}

Status NotSupportedForLearner(const net::ServerCall& call) {
  // Go's client tries another member only if the code is that of its own version.
  const std::string version = call.metadata("client-api-version").value_or("");
  const bool is_3_6_or_later = version.starts_with("3.") && ParseLeadingInteger<unsigned>(version.substr(2)) >= 6;
  const StatusCode code = is_3_6_or_later ? StatusCode::kFailedPrecondition : StatusCode::kUnavailable;
  return WithoutEffect({code, "etcdserver: rpc not supported for learner"});
}

Status PermissionNotGiven() {
  return Status::InvalidArgument("etcdserver: permission not given");
}

Status UserWithoutPassword() {
  return {StatusCode::kUnknown, "auth: authentication failed, password was given for no password user",
          Reason::kAuthFailed};
}

Status CheckPassword(std::string_view password) {
  if (password.size() > kPasswordBytesMax) {
    return {StatusCode::kUnknown, "bcrypt: password length exceeds 72 bytes"};  // as the library that etcd uses
  }
  if (password.find('\0') != std::string_view::npos) {
    return Status::InvalidArgument("quorate: a password with a zero byte in it cannot be kept");
  }
  return {};
}

Status BadMemberUrls() {
  return Status::InvalidArgument("etcdserver: given member URLs are invalid");
}

Status MalformedRequest(std::string_view type_name) {
  return Status::Internal("grpc: error unmarshalling request: not a valid " + std::string(type_name));
}

Status MissingRequest() {
  return Status::Internal("grpc: error unmarshalling request: the call ended without a message");
}

Status NotAvailable(std::string_view what) {
  return {StatusCode::kUnimplemented, "quorate: " + std::string(what)};
}

Status WithoutEffect(const Status& refusal) {
  return coord::errors::Make(Reason::kNoLeader, refusal.code(), refusal.message());
}

std::optional<bool> MayHaveRun(const Status& failed) {
  const bool leaves_open = failed.code() == StatusCode::kUnavailable || failed.code() == StatusCode::kInternal;
  if (!leaves_open || failed.reason() == Reason::kNone) return std::nullopt;
  // A leadership transfer is not a command, so MayHaveHappened does not cover it. The target may still become leader.
  return coord::MayHaveHappened(failed) || failed.reason() == Reason::kTransferTimedOut;
}

}  // namespace quorate::frontend::etcd
