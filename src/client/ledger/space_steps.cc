#include "client/ledger/space_steps.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

namespace quorate::client {
namespace {

constexpr std::uint64_t kBetweenMembersNs = 100'000'000;

std::uint64_t SteadyNs() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::nanoseconds(1);
}

}  // namespace

SpaceSteps::SpaceSteps(StoreAccess store, std::vector<dtx::Steps::OfSpace> spaces, std::uint64_t limit_ms)
    : store_(std::move(store)), spaces_(std::move(spaces)), end_ns_(SteadyNs() + limit_ms * 1'000'000) {}

Result<v1::RunResponse> SpaceSteps::Run(const std::string& id, bool classic) {
  v1::RunRequest request;
  request.set_id(id);
  request.set_classic(classic);
  RETURN_IF_ERROR(AddParts(request.mutable_parts()));
  return Send(path::kTransactionsRun, request);
}

Result<v1::RunResponse> SpaceSteps::Prepare(const std::string& id, std::uint32_t attempt) {
  v1::PrepareRequest request;
  request.set_id(id);
  request.set_attempt(attempt);
  RETURN_IF_ERROR(AddParts(request.mutable_parts()));
  return Send(path::kTransactionsPrepare, request);
}

void SpaceSteps::Finish(const std::string& id, std::uint32_t attempt) {
  v1::FinishRequest request;
  request.set_id(id);
  request.set_attempt(attempt);
  for (const dtx::Steps::OfSpace& space : spaces_) request.add_spaces(space.part.space());
  v1::FinishResponse response;
  EtcdClient member(store_.endpoints, store_.options);
  (void)member.Invoke(path::kTransactionsFinish, request, &response, EtcdClient::Effect::kRead);
}

Status SpaceSteps::AddParts(google::protobuf::RepeatedPtrField<v1::Part>* parts) {
  for (const dtx::Steps::OfSpace& space : spaces_) {
    v1::Part& part = *parts->Add() = space.part;
    if (space.user.empty()) continue;
    const Result<std::string> token = SignIn(space);
    if (!token.ok()) return {token.status().code(), part.space() + ": " + token.status().message()};
    part.set_token(*token);
  }
  return Status::Ok();
}

Result<std::string> SpaceSteps::SignIn(const dtx::Steps::OfSpace& space) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(space.user);
  request.set_password(space.password);
  etcdserverpb::AuthenticateResponse response;
  const Status done = Persist(space.part.space(), {}, [&](EtcdClient& member) {
    return member.Auth("Authenticate", request, &response, true);
  });
  if (!done.ok() && done.message() != "etcdserver: authentication is not enabled") return done;
  return response.token();
}

Result<v1::RunResponse> SpaceSteps::Send(std::string_view path, const google::protobuf::MessageLite& request) {
  v1::RunResponse response;
  const auto call = [&](EtcdClient& member) {
    Status done = member.Invoke(path, request, &response, EtcdClient::Effect::kWrite);
    may_have_run_ = may_have_run_ || done.code() == StatusCode::kDeadlineExceeded ||
                    done.code() == StatusCode::kInternal || done.message().ends_with(kEffectUnknown);
    return done;
  };
  RETURN_IF_ERROR(Persist(store_.endpoints.front().space, store_.options, call));
  return response;
}

Status SpaceSteps::Persist(const std::string& space, ClientOptions options,
                           const std::function<Status(EtcdClient&)>& call) {
  for (bool first = true;; first = false) {
    const std::uint64_t left_ns = end_ns_ - std::min(end_ns_, SteadyNs());
    options.timeout_ns = std::min(options.timeout_ns, left_ns + kBetweenMembersNs);
    Result<std::vector<Endpoint>> members = InSpace(space, store_.endpoints);
    if (!members.ok()) return members.status();
    EtcdClient member(*std::move(members), options);
    Status done = call(member);
    const bool may_pass = done.code() == StatusCode::kUnavailable || done.code() == StatusCode::kDeadlineExceeded;
    const bool nobody_there = first && done.message().starts_with("connect:");
    if (!may_pass || nobody_there || SteadyNs() + 10 * kBetweenMembersNs >= end_ns_) return done;
    std::ranges::rotate(store_.endpoints, store_.endpoints.begin() + 1);
    std::this_thread::sleep_for(std::chrono::nanoseconds(kBetweenMembersNs));
  }
}

}  // namespace quorate::client
