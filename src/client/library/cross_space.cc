// Implements the requests of quorate/across.h. The field numbers are those of proto/quorate/transactions.proto.
#include <quorate/across.h>

#include <algorithm>
#include <memory>
#include <random>
#include <utility>

#include "client/cluster_connection.h"
#include "client/error_reasons.h"
#include "client/fence_metadata.h"
#include "client/library/call.h"
#include "client/wire_fields.h"
#include "txn/sql/names.h"

namespace quorate::client {
namespace {

bool MayWrite(const Txn& txn) {
  const auto writes = [](const Step& step) { return !std::holds_alternative<Get>(step.request); };
  return std::ranges::any_of(txn.then_steps, writes) || std::ranges::any_of(txn.else_steps, writes);
}

// Part and PartResponse extend etcd's TxnRequest and TxnResponse, so the etcd codecs handle their first fields.
std::string EncodePart(const SpacePart& part, const std::string& token) {
  std::string fences;
  for (const FencingToken& fence : part.fences) AppendFence(fence.lock, fence.number, &fences);
  MessageWriter out;
  out.Bytes(4, part.space).Bytes(5, token).Bytes(6, fences);
  for (const auto& [keys, since] : part.unchanged) {
    out.ExplicitBytes(7, MessageWriter().Bytes(1, keys.first).Bytes(2, keys.end).Number(3, since).Take());
  }
  return Encode(part.txn) + out.Number(8, static_cast<std::int64_t>(part.space_id)).Take();
}

bool DecodePart(std::string_view bytes, CommittedInSpace* part) {
  const auto on_field = [part](const Field& field) {
    if (field.number == 4) part->space = field.bytes;
    if (field.number == 5) part->revision = field.value;
    if (field.number == 6) part->results_lost = field.value != 0;
    if (field.number == 7) part->space_id = static_cast<std::uint64_t>(field.value);
    return true;
  };
  return Decode(bytes, part) && ForEachField(bytes, on_field);
}

bool DecodeCrossSpaceResponse(std::string_view bytes, CommittedAcross* result) {
  return ForEachField(bytes, [result](const Field& field) {
    if (field.number == 1) result->id = field.bytes;
    if (field.number == 2) result->succeeded = field.value != 0;
    if (field.number == 3) result->repeated = field.value != 0;
    return field.number != 4 || DecodePart(field.bytes, &result->parts.emplace_back());
  });
}

bool IsExpiredTokenError(const Error& error) {
  return QuotesError(error.text, Reason::kInvalidAuthToken) || QuotesError(error.text, Reason::kAuthRevisionOld);
}

// Sends one Across request. If an auth token has expired, it reauthenticates in each space and retries once.
class CrossSpaceCall final : public std::enable_shared_from_this<CrossSpaceCall> {
 public:
  CrossSpaceCall(Client::Core& core, Across request, Callback<CommittedAcross> then, CallOptions options)
      : core_(core), request_(std::move(request)), then_(std::move(then)), options_(std::move(options)) {
    method_.deduplicated = std::ranges::any_of(request_.parts, MayWrite, &SpacePart::txn);
    if (method_.deduplicated && request_.id.empty()) request_.id = Across::NewId();
    if (options_.timeout.count() == 0) options_.timeout = core.options().timeout;
  }

  void Send() {
    MessageWriter out;
    out.Bytes(1, request_.id);
    for (const SpacePart& part : request_.parts)
      out.ExplicitBytes(2, EncodePart(part, core_.space_users.Get(part.space).token));
    out.Number(3, request_.revisions).Number(4, request_.classic);
    BeginCall(core_, method_, out.Take(), WithRemainingTimeout(),
              std::bind_front(&CrossSpaceCall::OnResponse, shared_from_this()),
              std::bind_front(&CrossSpaceCall::OnFailure, shared_from_this()));
  }

 private:
  bool OnResponse(std::string_view response) {
    CommittedAcross result;
    if (!DecodeCrossSpaceResponse(response, &result) || result.parts.size() != request_.parts.size()) return false;
    then_(std::move(result));
    return true;
  }

  void OnFailure(Error error) {
    error.may_have_happened = may_have_happened_ = may_have_happened_ || error.may_have_happened;
    if (IsExpiredTokenError(error) && !std::exchange(reauthenticated_, true)) return ReauthenticateFrom(0);
    then_(std::move(error));
  }

  void ReauthenticateFrom(std::size_t part) {
    if (part == request_.parts.size()) return Send();
    const std::string& space = request_.parts[part].space;
    const SpaceUsers::User user = core_.space_users.Get(space);
    if (user.name.empty()) return ReauthenticateFrom(part + 1);
    const auto on_authenticated = [self = shared_from_this(), part](const Reply<Done>& done) {
      done.ok() ? self->ReauthenticateFrom(part + 1) : self->OnFailure(done.error());
    };
    SignInTo{space, user.name, user.password}.Begin(core_, on_authenticated, WithRemainingTimeout());
  }

  CallOptions WithRemainingTimeout() const {
    CallOptions options = options_;
    const std::chrono::nanoseconds spent = std::chrono::steady_clock::now() - start_;
    if (options.timeout != kNoTimeout) options.timeout = std::max(options.timeout - spent, std::chrono::nanoseconds(1));
    return options;
  }

  Client::Core& core_;
  Across request_;
  const Callback<CommittedAcross> then_;
  CallOptions options_;
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  Method method_{path::kTransactionsRun, true};
  bool may_have_happened_ = false;
  bool reauthenticated_ = false;
};

}  // namespace
}  // namespace quorate::client

namespace quorate {

std::string Across::NewId() {
  thread_local std::random_device random;  // A seeded generator would repeat the parent's ids in a forked child.
  return txn::MakeTransactionId(client::WallMs(), std::uint64_t{random()} << 32 | random());
}

void Across::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  std::make_shared<client::CrossSpaceCall>(core, *this, std::move(then), std::move(call))->Send();
}

void SignInTo::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  const auto store_token = [&core, credentials = *this, then](std::string_view response) {
    std::string token;
    if (!client::DecodeToken(response, &token)) return false;
    core.space_users.Set(credentials.space, {credentials.user, credentials.password, token});
    then(Done());
    return true;
  };
  const auto on_error = [store_token, then = std::move(then)](Error error) {
    if (client::ReasonOfText(error.text) != Reason::kAuthNotEnabled) return then(std::move(error));
    store_token({});
  };
  net::CallMetadata metadata;
  if (space != core.options().space) metadata.emplace_back("quorate-space", client::EscapeMetadata(space));
  client::BeginCall(core, {client::path::kAuthenticate, true}, client::EncodeAuthenticateRequest(user, password),
                    std::move(call), store_token, on_error, std::move(metadata));
}

}  // namespace quorate
