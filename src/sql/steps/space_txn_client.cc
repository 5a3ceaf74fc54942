#include "sql/steps/space_txn_client.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/time_units.h"
#include "client/error_reasons.h"

namespace quorate::client {
namespace {

constexpr std::uint64_t kRetryDelayNs = 100 * kMillisecond;

std::uint64_t SteadyNs() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
}

}  // namespace

SpaceTxnClient::SpaceTxnClient(StoreAccess store, std::vector<dtx::Steps::SpaceSteps> spaces, std::uint64_t limit_ms)
    : store_(std::move(store)), spaces_(std::move(spaces)), deadline_ns_(SteadyNs() + limit_ms * kMillisecond) {}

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
  v1::FinishResponse response;
  EtcdClient member(store_.endpoints, store_.options);
  (void)member.Invoke(path::kTransactionsFinish, request, &response, EtcdClient::Effect::kRead);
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
  const Status status = RetryAcrossMembers(space.part.space(), {}, [&](EtcdClient& member) {
    return member.Auth("Authenticate", request, &response, true);
  });
  if (!status.ok() && status.reason() != Reason::kAuthNotEnabled) return status;
  return response.token();
}

Result<v1::RunResponse> SpaceTxnClient::Send(std::string_view path, const google::protobuf::MessageLite& request) {
  v1::RunResponse response;
  const auto call = [&](EtcdClient& member) {
    Status status = member.Invoke(path, request, &response, EtcdClient::Effect::kWrite);
    may_have_run_ = may_have_run_ || status.code() == StatusCode::kDeadlineExceeded ||
                    status.code() == StatusCode::kInternal || member.effect_unknown();
    return status;
  };
  RETURN_IF_ERROR(RetryAcrossMembers(store_.endpoints.front().space, store_.options, call));
  return response;
}

Status SpaceTxnClient::RetryAcrossMembers(const std::string& space, ClientOptions options,
                                          const std::function<Status(EtcdClient&)>& call) {
  for (bool first = true;; first = false) {
    const std::uint64_t remaining_ns = deadline_ns_ - std::min(deadline_ns_, SteadyNs());
    options.timeout_ns = std::min(options.timeout_ns, remaining_ns + kRetryDelayNs);
    ASSIGN_OR_RETURN(std::vector<Endpoint> members, InSpace(space, store_.endpoints));
    EtcdClient member(std::move(members), options);
    Status status = call(member);
    const bool retryable = status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;
    const bool connect_failed = first && status.reason() == Reason::kConnectFailed;
    if (!retryable || connect_failed || SteadyNs() + 10 * kRetryDelayNs >= deadline_ns_) return status;
    std::ranges::rotate(store_.endpoints, store_.endpoints.begin() + 1);
    std::this_thread::sleep_for(std::chrono::nanoseconds(kRetryDelayNs));
  }
}

}  // namespace quorate::client
