// The part of Connection that handles the handshake, session renewal, and the requests that run only while no other
// request is in flight.
#include <openssl/crypto.h>

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/hex.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/znode/paths.h"
#include "coord/znode/tree.h"
#include "frontend/zookeeper/connection.h"
#include "frontend/zookeeper/reads.h"
#include "frontend/zookeeper/service.h"
#include "frontend/zookeeper/special_paths.h"

namespace quorate::frontend::zookeeper {
namespace {

// An active session is renewed this many times per timeout, and at least once per second. It may therefore expire up to
// one renewal interval late.
constexpr std::uint64_t kRenewalsPerTimeout = 8;
constexpr std::uint64_t kRenewalIntervalMaxNs = kSecond;
constexpr std::uint64_t kBacklogChecksPerTimeout = 16;

bool PasswordMatches(const coord::ZnodeTree& tree, SessionId session, std::string_view password) {
  const auto found = tree.sessions().find(session);
  return found != tree.sessions().end() && found->second.size() == password.size() &&
         CRYPTO_memcmp(found->second.data(), password.data(), password.size()) == 0;
}

}  // namespace

template <class Callback>
auto Connection::SuspendUntil(Callback callback) {
  state_ = State::kWaiting;
  return [self = shared_from_this(), callback = std::move(callback)](const auto& result) {
    if (self->closed()) return;
    self->state_ = State::kOpen;
    callback(result);
  };
}

// ---- The handshake

void Connection::HandleConnect(std::string_view frame) {
  service_.UpdateMode();
  const Options& options = service_.options_;
  JuteReader in(frame);
  ConnectRequest handshake;
  in.Int();  // The protocol version.
  handshake.last_zxid_seen = in.Long();
  timeout_ms_ =
      std::clamp<std::uint64_t>(std::max(in.Int(), 0), options.session_timeout_min_ms, options.session_timeout_max_ms);
  session_ = SessionId(static_cast<std::uint64_t>(in.Long()));
  handshake.password = in.Buffer().value_or("").substr(0, kPasswordBytes + 1);
  if (!in.rest().empty()) handshake.read_only = in.Bool();
  if (!in.ok()) return Close("its first packet is not a connect request");
  read_only_ = service_.mode_ == Service::Mode::kReadOnly;
  if (service_.mode_ == Service::Mode::kDown || (read_only_ && !handshake.read_only.value_or(false))) return Close();
  state_ = State::kOpen;
  EstablishSession(handshake, false);
}

// A member that may be behind passes a read barrier before it tells a client that its session has expired.
void Connection::EstablishSession(const ConnectRequest& handshake, bool caught_up) {
  const Service::Context& context = service_.context_;
  const bool behind = handshake.last_zxid_seen > context.feed.revision();
  if (QUORATE_BUG(zk_member_behind_serves) && behind && context.feed.LastSequence(session_))
    return SendConnectResponse(handshake);
  if (QUORATE_BUG(zk_member_behind_says_expired) && session_ && !context.feed.LastSequence(session_))
    return SendSessionExpired(handshake);
  if (QUORATE_BUG(zk_expired_session_replaced) && caught_up && !context.feed.LastSequence(session_)) session_ = {};
  if (behind || (session_ && !PasswordMatches(context.feed.tree(), session_, handshake.password))) {
    if (read_only_ || context.feed.tree().importing()) return Close();
    if (caught_up)
      return behind ? Close("it has seen a higher zxid than this cluster has") : SendSessionExpired(handshake);
    return context.backend.ReadBarrier({}, SuspendUntil([this, handshake](const Status& status) {
                                         status.ok() ? EstablishSession(handshake, true) : Close();
                                       }));
  }
  ConnectRequest granted = handshake;
  coord::CommandBody body = coord::AttachZnodeSession{session_, timeout_ms_};
  if (session_) {
    ++service_.traffic_.sessions_resumed;
  } else {
    session_ = SessionId((service_.options_.server_id & 0x7f) << 56 | context.random.Next() >> 8 | 1);
    Writer password;
    while (password.size() < kPasswordBytes) password.Put64(context.random.Next());
    granted.password = password.str();
    body = coord::OpenZnodeSession{session_, timeout_ms_, granted.password};
    if (!read_only_ && !service_.AdmitSession(session_, address_)) {
      return CloseForLimit(Limit::kObjects, "too many sessions (maxSessions, maxSessionsPerAddress)");
    }
  }
  if (read_only_) return SendConnectResponse(granted);
  deadline_ = SessionDeadline(timeout_ms_ * kMillisecond, context.clock.MonotonicNs());
  auto on_attached = SuspendUntil([this, granted](const auto& outcome) { OnAttached(granted, outcome); });
  context.backend.Propose({}, {{}, std::move(body)},
                          [&service = service_, alive = service_.lifetime_.token(), session = session_,
                           on_attached = std::move(on_attached)](const Result<coord::CommandOutcome>& outcome) {
                            if (!alive.expired()) service.ForgetSessionIfEnded(session);  // It may never have opened.
                            on_attached(outcome);
                          });
}

void Connection::OnAttached(const ConnectRequest& handshake, const Result<coord::CommandOutcome>& outcome) {
  const Status status = outcome.ok() ? outcome->status : outcome.status();
  if (status.reason() == Reason::kSessionNotFound) return SendSessionExpired(handshake);
  if (!status.ok()) return Close("its session could not be opened: " + status.message());
  sequence_ = std::get<coord::ZnodeSessionAttached>(outcome->body).sequence;
  if (service_.context_.feed.LastSequence(session_) != sequence_) return Close();  // Already moved or ended.
  attached_ = true;
  service_.by_session_[session_.value] = this;
  WatchDeadline();
  if (!closed()) SendConnectResponse(handshake);
}

void Connection::SendConnectResponse(const ConnectRequest& handshake) {
  JuteWriter out(&output_);
  const std::size_t frame = out.ReserveInt();
  out.Int(0).Count(timeout_ms_).Long(static_cast<std::int64_t>(session_.value)).Buffer(handshake.password);
  if (handshake.read_only) out.Bool(read_only_);
  Account(*std::exchange(exclusive_request_, nullptr), Code::kOk, output_.size() - frame);
  EndFrame(frame);
}

void Connection::SendSessionExpired(const ConnectRequest& handshake) {
  session_ = {};
  timeout_ms_ = 0;
  SendConnectResponse({0, std::string(kPasswordBytes, '\0'), handshake.read_only});
  Close();
}

void Connection::ScheduleRenewal() {
  if (!attached_) return;
  deadline_.OnActivity(last_activity_ns_);
  if (last_activity_ns_ < next_renewal_ns_) return;
  const std::uint64_t timeout_ns = timeout_ms_ * kMillisecond;
  next_renewal_ns_ =
      std::max(last_activity_ns_, next_renewal_ns_ + std::min(timeout_ns / kRenewalsPerTimeout, kRenewalIntervalMaxNs));
  service_.renewer_.Add(next_renewal_ns_, {session_, id_, next_renewal_ns_ + timeout_ns});
}

bool Connection::CloseIfPastDeadline(std::uint64_t now_ns) {
  if (!attached_ || now_ns < deadline_.close_at_ns()) return false;
  Close(deadline_.awaits_renewal() ? "its session could not be renewed in time" : "");
  return true;
}

// Close cancels the timer.
void Connection::WatchDeadline() {
  deadline_timer_ = 0;
  const std::uint64_t now_ns = service_.context_.clock.MonotonicNs();
  if (CloseIfSilentBehindBacklog(now_ns) || CloseIfPastDeadline(now_ns)) return;

  std::uint64_t delay_ns = deadline_.NextCheckNs(now_ns) - now_ns;
  if (has_backlog_) delay_ns = std::min(delay_ns, timeout_ms_ * kMillisecond / kBacklogChecksPerTimeout);
  // A timer can fire slightly early. Without a minimum delay, it could then be set again without time advancing.
  delay_ns = std::max(delay_ns, kMillisecond);
  deadline_timer_ = service_.context_.executor.After(delay_ns, [this] { WatchDeadline(); });
}

// ---- Requests that are not pipelined

void Connection::HandleExclusiveRequest(const Request& request, std::string_view body) {
  const JuteReader in(body);
  if (request.op == Op::kAuth) return Authenticate(request, in);
  if (request.op == Op::kSasl) return HandleSasl(request, in);
  if (!identity_.HasRequiredScheme()) return ReplyAndClose(request, Code::kAuthRequired);
  switch (request.op) {
    case Op::kSync:
      return read_only_ ? Reply(request, Code::kNotReadOnly) : Sync(request, in);
    case Op::kReconfig:
      return read_only_ ? Reply(request, Code::kNotReadOnly) : Reconfigure(request, in);
    case Op::kCloseSession:
      if (read_only_) return ReplyAndClose(request, Code::kOk);
      state_ = State::kWaiting;
      return Propose({request}, coord::CloseSessionRequest{session_});
    default:
      return ReplyAndClose({request.xid, Op::kError, request.received_ns, request.description}, Code::kUnimplemented);
  }
}

void Connection::ReplyAndClose(const Request& request, Code code) {
  if (code == Code::kAuthFailed || code == Code::kAuthRequired) ++service_.traffic_.auth_failures;
  Reply(request, code);
  Close();
}

void Connection::Authenticate(const Request& request, JuteReader in) {
  in.Int();  // The auth type, which is always 0.
  const std::string_view scheme = in.Buffer().value_or("");
  const std::optional<std::string_view> secret = in.Buffer();
  if (!in.ok()) return Close("its credentials cannot be read");
  const bool authenticated = (secret || scheme != "digest") && identity_.Authenticate(scheme, secret.value_or(""));
  authenticated ? Reply(request, Code::kOk) : ReplyAndClose(request, Code::kAuthFailed);
}

// If SASL is not configured, the reply has no token, and the client continues without authentication.
void Connection::HandleSasl(const Request& request, JuteReader in) {
  const std::string_view token = in.Buffer().value_or("");
  if (!in.ok()) return Close("its credentials cannot be read");
  if (sasl_ == nullptr && service_.hooks_.begin_sasl) sasl_ = service_.hooks_.begin_sasl();
  const Result<SaslExchange::Step> step = sasl_ == nullptr ? SaslExchange::Step() : sasl_->ProcessToken(token);
  if (!step.ok() || (step->user && !identity_.Add({"sasl", step->user.value_or("")}))) {
    const std::string reason =
        step.ok() ? "the user name is too long, or the client has too many ids" : step.status().message();
    service_.LogClose(peer_, "SASL failed: " + reason);
    const bool required = std::ranges::count(service_.options_.required_schemes, "sasl") > 0;
    return ReplyAndClose(request, required ? Code::kAuthRequired : Code::kAuthFailed);
  }
  Reply(request, [&](JuteWriter* out) {
    out->Buffer(step->token);
    return Code::kOk;
  });
}

void Connection::Sync(const Request& request, JuteReader in) {
  std::optional<std::string> path(in.Buffer());
  if (path && path->starts_with(kReasonPath)) reason_ = path->substr(kReasonPath.size(), coord::kReasonBytesMax);
  if (path == kSpaceIdPath) *path += Hex(service_.context_.backend.cluster().cluster.value);
  if (!in.ok()) return Reply(request, Code::kMarshalling);
  auto send_reply = SuspendUntil([this, request, path](const Status& status) {
    if (!status.ok()) return Close("a sync failed: " + status.message());
    Reply(request, [&](JuteWriter* out) {
      out->Buffer(path);
      return Code::kOk;
    });
  });
  coord::Backend& backend = service_.context_.backend;
  if (QUORATE_BUG(zk_sync_without_quorum) && backend.cluster().leader == backend.cluster().self)
    return send_reply(Status());
  backend.ReadBarrier({}, std::move(send_reply));
}

bool Connection::IsFreshEnough(Op op) {
  const std::uint64_t bound_ns = service_.options_.max_staleness_ns;
  if (bound_ns == 0 || barrier_passed_) return true;
  if (!ReadsData(op) && op != Op::kExists && op != Op::kGetAllChildrenNumber) return true;
  if (service_.hooks_.is_fresh && service_.hooks_.is_fresh(bound_ns)) return true;
  if (!queue_.empty()) return false;
  const auto resume = [this](const Status& status) {
    if (!status.ok()) return Close("a read would be older than --max-staleness allows: " + status.message());
    barrier_passed_ = true;
    wake_();
  };
  service_.context_.backend.ReadBarrier({.who = {}, .max_staleness_ns = bound_ns}, SuspendUntil(resume));
  return false;
}

void Connection::Reconfigure(const Request& request, JuteReader in) {
  using OptionalString = std::optional<std::string>;
  const coord::ZnodeTree& tree = service_.context_.feed.tree();
  const std::optional<coord::Znode> config = tree.Find(coord::kConfigZnode);
  const bool allowed = config && tree.AclOf(*config)->Allows(identity_.caller(), coord::AclEntry::kWrite);
  ReconfigRequest reconfig{OptionalString(in.Buffer()),
                           OptionalString(in.Buffer()),
                           OptionalString(in.Buffer()),
                           in.Long(),
                           allowed,
                           origin()};
  if (!in.ok()) return Reply(request, Code::kMarshalling);
  if (!service_.hooks_.reconfigure) return Reply(request, Code::kReconfigDisabled);
  service_.hooks_.reconfigure(std::move(reconfig), SuspendUntil([this, request](std::optional<Code> code) {
                                if (!code) return Close("the outcome of its reconfig is unknown");
                                const coord::ZnodeTree& updated_tree = service_.context_.feed.tree();
                                const coord::Znode node =
                                    updated_tree.Find(coord::kConfigZnode).value_or(coord::Znode());
                                Reply(request, [&, reply_code = *code](JuteWriter* out) {
                                  out->Buffer(node.data).Stat(updated_tree.StatOf(coord::kConfigZnode, node));
                                  return reply_code;
                                });
                              }));
}

}  // namespace quorate::frontend::zookeeper
