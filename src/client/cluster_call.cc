#include "client/cluster_call.h"

#include <memory>
#include <utility>

#include "client/outcome.h"

namespace quorate::client {

// A channel needs its handler until OnDone, even after a cancellation. So an attempt owns itself.
struct ClusterCall::Attempt final : net::ClientCallHandler {
  void OnMessage(std::string_view message) override {
    if (owner == nullptr) return;
    if (owner->policy_.kind == CallPolicy::Kind::kUnary) {
      response = message;
      return;
    }
    has_streamed = true;
    owner->reauthenticated_ = false;
    owner->refusal_ = Status::Ok();
    owner->connection_.ResetBackoff();
    owner->OnStreamMessage(message);
  }

  void OnDone(const net::CallEnd& end) override {
    const std::unique_ptr<Attempt> self(this);
    if (owner != nullptr) owner->OnAttemptDone(WithReason(end), *this);
  }

  ClusterCall* owner = nullptr;  // Null after a cancellation.
  net::ClientCall* call = nullptr;
  bool requires_leader = false;
  bool has_streamed = false;
  std::optional<std::string> response;
};

ClusterCall::ClusterCall(ClusterConnection& connection, std::string_view path, const CallPolicy& policy,
                         net::CallMetadata metadata)
    : connection_(connection), path_(path), policy_(policy), metadata_(std::move(metadata)) {}

void ClusterCall::Start(std::uint64_t deadline_ns) {
  Cancel();
  deadline_ns_ = deadline_ns;
  connect_failures_ = refusals_ = 0;
  refusal_ = Status::Ok();
  reauthenticated_ = false;
  StartAttempt();
}

void ClusterCall::Cancel() {
  if (is_waiting()) connection_.RemoveWaiter(this);
  if (attempt_ == nullptr) return;
  attempt_->owner = nullptr;
  std::exchange(attempt_, nullptr)->call->Cancel();
}

void ClusterCall::Send(std::string message) {
  attempt_->call->Send(std::move(message));
}

void ClusterCall::StartAttempt() {
  if (!connection_.usable()) {
    connection_.AddWaiter(this);
    return;
  }
  const std::uint64_t now = net::Reactor::NowNs();
  if (deadline_ns_ != 0 && now >= deadline_ns_) {
    GiveUp(refusal_.ok() ? net::DeadlineError() : refusal_);
    return;
  }

  auto attempt = std::make_unique<Attempt>();
  attempt->owner = this;
  attempt->requires_leader = policy_.needs_leader && connection_.requires_leader();
  net::CallMetadata metadata = metadata_;
  if (attempt->requires_leader) metadata.emplace_back(kRequireLeaderMetadata, "true");
  const std::uint64_t timeout_ns = deadline_ns_ == 0 ? policy_.attempt_timeout_ns : deadline_ns_ - now;
  connection_id_ = connection_.connection_id();
  connect_failures_ = 0;
  attempt->call = policy_.kind == CallPolicy::Kind::kStream
                      ? connection_.Stream(path_, MakeRequest(), attempt.get(), std::move(metadata))
                      : connection_.Unary(path_, MakeRequest(), attempt.get(), timeout_ns, std::move(metadata));
  if (attempt->call == nullptr) {
    connection_.AddWaiter(this);
  } else {
    attempt_ = attempt.release();
  }
}

void ClusterCall::OnAttemptDone(const net::CallEnd& end, Attempt& attempt) {
  attempt_ = nullptr;
  const Status& status = end.status;
  const bool lacks_leader = attempt.requires_leader && IsRefusedWithoutLeader(path_, end);
  const bool is_starting = status.reason() == Reason::kNotReady;
  const bool had_no_effect = !end.may_have_run || lacks_leader || is_starting;
  if (!had_no_effect && IsOutcomeUnknown(end)) outcome_unknown_ = true;
  if (status.ok()) connection_.ResetBackoff();

  const bool is_repeatable = policy_.kind != CallPolicy::Kind::kDownload || !attempt.has_streamed;
  if (is_repeatable && !reauthenticated_ && connection_.ReauthenticateIfExpired(status)) {
    reauthenticated_ = true;
    connection_.AddWaiter(this);
    return;
  }

  // A lost connection says nothing about the request, so only the answer of a member counts as a refusal.
  const bool is_lost =
      !end.has_grpc_status && (!connection_.connected() || connection_.connection_id() != connection_id_);
  const bool may_succeed_elsewhere = status.code() == StatusCode::kUnavailable
                                         ? had_no_effect || policy_.idempotent
                                         : had_no_effect && status.code() == StatusCode::kInternal;
  const bool counts = !lacks_leader && !(policy_.patient && (policy_.idempotent || is_starting));
  if (is_repeatable && may_succeed_elsewhere && (is_lost || attempt.has_streamed || RecordRefusal(status, counts))) {
    // A channel that is being closed causes the failover itself, and records the reason.
    if (!is_lost) LeaveMember();
    connection_.AddWaiter(this);
    return;
  }
  OnResult(end, std::move(attempt.response));
}

// Returns false if the call has used up its rounds.
bool ClusterCall::RecordRefusal(const Status& status, bool counts) {
  refusal_ = status;
  connect_failures_ = 0;
  return !counts || ++refusals_ / connection_.member_count() < policy_.rounds_max;
}

void ClusterCall::OnConnectFailed(const Status& status, bool timed_out) {
  // Behind a load balancer, the next connection may reach another member.
  if (timed_out && policy_.needs_leader && connection_.is_searching()) {
    connect_failures_ = 0;
  } else if (!policy_.patient && ++connect_failures_ / connection_.member_count() >= policy_.rounds_max) {
    GiveUp(refusal_.ok() ? status : refusal_);
  }
}

void ClusterCall::OnLoginFailed(const Status& status, bool is_transient) {
  const bool lacks_leader = status.reason() == Reason::kNoLeader && connection_.requires_leader();
  if (!is_transient || !RecordRefusal(status, !lacks_leader && !policy_.patient)) GiveUp(status);
}

void ClusterCall::GiveUp(Status status) {
  Cancel();
  OnResult({std::move(status)}, std::nullopt);
}

}  // namespace quorate::client
