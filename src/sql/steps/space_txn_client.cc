#include "sql/steps/space_txn_client.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/error_reasons.h"
#include "client/retry.h"

namespace quorate::client {

SpaceTxnClient::SpaceTxnClient(StoreAccess store, std::vector<dtx::Steps::SpaceSteps> spaces, std::uint64_t limit_ms)
    : store_(std::move(store)),
      client_(store_.endpoints, store_.options),
      spaces_(std::move(spaces)),
      deadline_(std::chrono::steady_clock::now() + std::chrono::milliseconds(limit_ms)) {}

Result<v1::RunResponse> SpaceTxnClient::Run(const std::string& id, bool classic) {
  v1::RunRequest request;
  request.set_id(id);
  request.set_classic(classic);
  RETURN_IF_ERROR(AddParts(request.mutable_parts()));
  return Send(path::kTransactionsRun, request);
}

Result<v1::RunResponse> SpaceTxnClient::Prepare(const std::string& id, std::uint32_t attempt) {
  v1::PrepareRequest request;
  request.set_id(id);
  request.set_attempt(attempt);
  RETURN_IF_ERROR(AddParts(request.mutable_parts()));
  return Send(path::kTransactionsPrepare, request);
}

void SpaceTxnClient::Finish(const std::string& id, std::uint32_t attempt) {
  v1::FinishRequest request;
  request.set_id(id);
  request.set_attempt(attempt);
  for (const dtx::Steps::SpaceSteps& space : spaces_) request.add_spaces(space.part.space());
  client_.set_timeout_ns(store_.options.timeout_ns);
  (void)client_.Call<v1::FinishResponse>(path::kTransactionsFinish, request, EtcdClient::Effect::kRead);
}

Status SpaceTxnClient::AddParts(google::protobuf::RepeatedPtrField<v1::Part>* parts) {
  for (const dtx::Steps::SpaceSteps& space : spaces_) {
    v1::Part& part = *parts->Add() = space.part;
    if (space.user.empty()) continue;
    const Result<std::string> token = Authenticate(space);
    if (!token.ok()) return Annotate(part.space() + ": ", token.status());
    part.set_token(*token);
  }
  return Status::Ok();
}

Result<std::string> SpaceTxnClient::Authenticate(const dtx::Steps::SpaceSteps& space) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(space.user);
  request.set_password(space.password);
  etcdserverpb::AuthenticateResponse response;
  ASSIGN_OR_RETURN(std::vector<Endpoint> members, InSpace(space.part.space(), store_.endpoints));
  EtcdClient client(std::move(members), {});
  const Status status =
      RepeatUntilDeadline(client, [&] { return client.Auth("Authenticate", request, &response, true); });
  if (!status.ok() && status.reason() != Reason::kAuthNotEnabled) return status;
  return response.token();
}

Result<v1::RunResponse> SpaceTxnClient::Send(std::string_view path, const google::protobuf::MessageLite& request) {
  v1::RunResponse response;
  RETURN_IF_ERROR(RepeatUntilDeadline(client_, [&] {
    Status status = client_.Invoke(path, request, &response, EtcdClient::Effect::kWrite);
    may_have_run_ = may_have_run_ || status.code() == StatusCode::kDeadlineExceeded ||
                    status.code() == StatusCode::kInternal || client_.effect_unknown();
    return status;
  }));
  return response;
}

Status SpaceTxnClient::RepeatUntilDeadline(EtcdClient& client, const std::function<Status()>& call) const {
  // An attempt that the deadline cuts short would turn a definite refusal into an unknown outcome.
  constexpr std::chrono::milliseconds kPause(100), kAttemptMin(1000);
  const auto remaining = [this] { return std::max(deadline_ - std::chrono::steady_clock::now(), {}); };
  Retry retry({.pause = kPause, .timeout = remaining() - kAttemptMin});
  for (bool first = true;; first = false) {
    const std::uint64_t remaining_ns = (remaining() + kPause) / std::chrono::nanoseconds(1);
    client.set_timeout_ns(std::min(store_.options.timeout_ns, remaining_ns));
    Status status = call();
    const bool retryable = status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;
    const bool has_wrong_address = first && status.reason() == Reason::kConnectFailed;
    if (!retryable || has_wrong_address || !retry.Pause()) return status;
    client.FailOver();
  }
}

}  // namespace quorate::client
