#include "client/cluster_connection.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "client/error_reasons.h"
#include "client/outcome.h"
#include "client/paths.h"
#include "client/wire_fields.h"

namespace quorate::client {

std::string EncodeAuthenticateRequest(std::string_view user, std::string_view password) {
  return MessageWriter().Bytes(1, user).Bytes(2, password).Take();
}

bool DecodeToken(std::string_view bytes, std::string* token) {
  return ForEachField(bytes, [token](const Field& field) {
    if (field.number == 2) *token = field.bytes;
    return true;
  });
}

// An authentication request or a probe.
struct ClusterConnection::InternalCall : net::ClientCallHandler {
  explicit InternalCall(std::function<void(const Status&, std::string_view)> on_done) : then(std::move(on_done)) {}
  void OnMessage(std::string_view message) override { response = message; }
  void OnDone(const net::CallEnd& end) override {
    const auto callback = std::move(then);  // The callback may destroy this object.
    const std::string body = std::move(response);
    if (callback) callback(WithReason(end.status), body);
  }
  std::function<void(const Status&, std::string_view)> then;
  std::string response;
};

ClusterConnection::ClusterConnection(net::Reactor& reactor, std::vector<Endpoint> endpoints, ConnectionOptions options)
    : reactor_(reactor),
      options_(std::move(options)),
      members_(std::move(endpoints), options_.rotation),
      backoff_timer_(reactor.context()),
      liveness_timer_(reactor.context()) {}

ClusterConnection::~ClusterConnection() {
  for (const auto& call : {auth_call_.get(), probe_.get()}) {
    if (call != nullptr) call->then = nullptr;
  }
  backing_off_ = true;  // The calls that end now must not open another connection.
  channel_ = nullptr;
  draining_channels_.clear();
  while (!waiters_.empty()) RemoveWaiter(waiters_.begin()->second);
}

net::ClientCall* ClusterConnection::Unary(std::string_view path, std::string request, net::ClientCallHandler* handler,
                                          std::uint64_t timeout_ns, net::CallMetadata metadata) {
  if (!usable()) return nullptr;
  metadata.insert(metadata.end(), token_metadata_.begin(), token_metadata_.end());
  if (probe_request_ && !std::exchange(recent_unary_call_, true)) ScheduleLivenessCheck(options_.connect_timeout_ns);
  return OnStarted(channel_->Unary(path, std::move(request), handler, timeout_ns, &metadata));
}

net::ClientCall* ClusterConnection::Stream(std::string_view path, std::string first_message,
                                           net::ClientCallHandler* handler, net::CallMetadata metadata) {
  if (!usable()) return nullptr;
  metadata.insert(metadata.end(), token_metadata_.begin(), token_metadata_.end());
  net::ClientCall* const call = channel_->Start(path, handler, 0, &metadata);
  if (call != nullptr) call->Send(std::move(first_message));
  return OnStarted(call);
}

net::ClientCall* ClusterConnection::OnStarted(net::ClientCall* call) {
  if (probe_request_ && !liveness_check_scheduled_) ScheduleLivenessCheck(options_.connect_timeout_ns);
  if (call == nullptr) FailOver(connection_id_);  // The channel accepts no more calls.
  return call;
}

void ClusterConnection::AddWaiter(Waiter* waiter) {
  if (!waiter->is_waiting()) {
    waiter->ticket_ = ++last_ticket_;
    waiters_.emplace(waiter->ticket_, waiter);
  }
  Connect();
}

void ClusterConnection::RemoveWaiter(Waiter* waiter) {
  waiters_.erase(std::exchange(waiter->ticket_, 0));
}

void ClusterConnection::Connect() {
  if (backing_off_ || (waiters_.empty() && !options_.on_usable)) return;
  if (channel_ != nullptr) {
    // A call on an old connection may retry long after the failover.
    if (connected()) Authenticate();
    return;
  }

  const std::uint64_t connection_id = ++connection_id_;
  net::ChannelOptions options{.connect_timeout_ns = options_.connect_timeout_ns};
  if (options_.max_response_bytes != 0) options.max_message_bytes = options_.max_response_bytes;
  channel_ = std::make_unique<net::GrpcChannel>(
      reactor_, options,
      [this, connection_id](net::ChannelState state, const Status& status) { OnState(connection_id, state, status); });
  member_index_ = members_.index();
  dialed_ns_ = net::Reactor::NowNs();
  channel_->Connect(member().host, member().port, member().tls, member().space, member().token);
}

void ClusterConnection::OnState(std::uint64_t connection_id, net::ChannelState state, const Status& status) {
  if (connection_id != connection_id_ || channel_ == nullptr) return;
  if (state == net::ChannelState::kReady) {
    last_error_ = Status::Ok();
    connects_until_thaw_ = 0;
    Authenticate();
  } else if (state == net::ChannelState::kDraining || state == net::ChannelState::kClosed) {
    if (state == net::ChannelState::kClosed) OnClosed(status);
    FailOver(connection_id);
  }
}

void ClusterConnection::OnClosed(const Status& status) {
  last_error_ = status;
  if (status.reason() != Reason::kConnectFailed) return;
  const bool timed_out = net::Reactor::NowNs() - dialed_ns_ >= options_.connect_timeout_ns;
  if (waits_for_frozen_member()) connects_until_thaw_ = timed_out ? members_.size() : connects_until_thaw_ - 1;
  ForEachWaiter([&](Waiter& waiter) { waiter.OnConnectFailed(status, timed_out); });
}

void ClusterConnection::FailOver(std::uint64_t connection_id) {
  if (connection_id != connection_id_ || channel_ == nullptr) return;
  // Keep the channel alive, because the caller may be one of its calls.
  net::GrpcChannel& old = *draining_channels_.emplace_back(std::move(channel_));
  if (old.metrics().calls_open == 0) old.Close();
  if (!liveness_check_scheduled_) ScheduleLivenessCheck(options_.connect_timeout_ns);

  if (const std::uint64_t pause_ns = members_.FailOver(); pause_ns != 0) {
    backing_off_ = true;
    backoff_timer_.expires_after(std::chrono::nanoseconds(pause_ns));
    backoff_timer_.async_wait([this](const boost::system::error_code& error) {
      if (error) return;
      backing_off_ = false;
      Connect();
    });
  }
  Connect();
}

void ClusterConnection::ProbeAndFailOver(std::uint64_t connection_id) {
  if (connection_id != connection_id_ || channel_ == nullptr) return;
  CloseIfUnresponsive(channel_.get());
  FailOver(connection_id);
}

void ClusterConnection::CloseAndFailOver() {
  net::GrpcChannel* const old = channel_.get();
  FailOver(connection_id_);
  if (old != nullptr) old->Close();
}

void ClusterConnection::ForgetFailures() {
  ResetBackoff();
  last_error_ = Status::Ok();
  backing_off_ = false;
  backoff_timer_.cancel();
}

// Notifies the waiters at once if no login is needed.
void ClusterConnection::Authenticate() {
  constexpr std::size_t kTimeoutDoublingsMax = 3;
  if (authenticated_) NotifyWaiters();
  if (authenticated_ || auth_call_ != nullptr || !connected()) return;

  auth_call_ = std::make_unique<InternalCall>(
      [this, connection_id = connection_id_](const Status& end, std::string_view response) {
        OnAuthenticated(connection_id, end, response);
      });
  // In the end any member must do, because one without a leader may still report that authentication is off.
  net::CallMetadata metadata;
  if (search_end_ns_ ? requires_leader() : members_.failed_rounds() == 0)
    metadata.emplace_back(kRequireLeaderMetadata, "true");
  const std::uint64_t timeout_ns = options_.login_timeout_ns << std::min(login_timeouts_, kTimeoutDoublingsMax);
  if (channel_->Unary(path::kAuthenticate, EncodeAuthenticateRequest(options_.user, options_.password),
                      auth_call_.get(), timeout_ns, &metadata) == nullptr) {
    auth_call_ = nullptr;  // The connection is closing.
  }
}

void ClusterConnection::OnAuthenticated(std::uint64_t connection_id, const Status& status, std::string_view response) {
  auth_call_ = nullptr;
  login_timeouts_ = status.code() == StatusCode::kDeadlineExceeded ? login_timeouts_ + 1 : 0;
  const bool auth_disabled = status.reason() == Reason::kAuthNotEnabled;
  std::string token;
  if (status.ok() && DecodeToken(response, &token)) token_metadata_ = {{"token", token}};
  if (auth_disabled) token_metadata_.clear();
  authenticated_ = status.ok() || auth_disabled;

  const bool is_transient = status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;
  const bool is_abandoned = is_transient && (connection_id != connection_id_ || channel_ == nullptr);
  if (!authenticated_ && !is_abandoned) {
    last_error_ = status;
    ForEachWaiter([&](Waiter& waiter) { waiter.OnLoginFailed(status, is_transient); });
    if (is_transient) FailOver(connection_id);
  }
  Connect();  // A newer connection may have been waiting for this login.
}

bool ClusterConnection::ReauthenticateIfExpired(const Status& refusal) {
  const bool token_expired =
      refusal.reason() == Reason::kInvalidAuthToken || refusal.reason() == Reason::kAuthRevisionOld;
  if (!token_expired || options_.user.empty()) return false;
  authenticated_ = false;
  return true;
}

void ClusterConnection::NotifyWaiters() {
  last_error_ = Status::Ok();
  ForEachWaiter([this](Waiter& waiter) {
    RemoveWaiter(&waiter);
    waiter.OnConnected();
  });
  if (options_.on_usable) options_.on_usable();
}

// A waiter may add or remove any waiter. Only those that are already queued are notified.
void ClusterConnection::ForEachWaiter(const std::function<void(Waiter&)>& notify) {
  const std::uint64_t last = last_ticket_;
  for (auto next = waiters_.begin(); next != waiters_.end() && next->first <= last;) {
    const auto [ticket, waiter] = *next;
    notify(*waiter);
    next = waiters_.upper_bound(ticket);
  }
}

void ClusterConnection::CloseIfUnresponsive(net::GrpcChannel* channel) {
  const auto probe = suspect_probes_.emplace(suspect_probes_.end());
  *probe = std::make_unique<InternalCall>([this, probe, channel](const Status& end, std::string_view) {
    if (end.code() == StatusCode::kDeadlineExceeded) channel->Close();
    suspect_probes_.erase(probe);
  });
  if (!SendProbe(channel, probe->get())) suspect_probes_.erase(probe);
}

bool ClusterConnection::SendProbe(net::GrpcChannel* channel, InternalCall* handler) {
  return probe_request_ && channel->Unary(probe_request_->path, probe_request_->request, handler,
                                          options_.connect_timeout_ns, &token_metadata_) != nullptr;
}

void ClusterConnection::ScheduleLivenessCheck(std::uint64_t delay_ns) {
  liveness_check_scheduled_ = true;
  last_bytes_received_ = channel_ == nullptr ? 0 : channel_->metrics().bytes.received;
  liveness_timer_.expires_after(std::chrono::nanoseconds(delay_ns));
  liveness_timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error) CheckLiveness();
  });
}

void ClusterConnection::CheckLiveness() {
  liveness_check_scheduled_ = false;
  if (std::exchange(probe_timed_out_, false) && channel_ != nullptr) {
    last_error_ = Status::Unavailable(member().ToString() + " does not answer");
    connects_until_thaw_ = members_.size();
    FailOver(connection_id_);
    const std::unique_ptr<net::GrpcChannel> unresponsive =
        std::move(draining_channels_.back());  // Destroying the channel ends its calls.
    draining_channels_.pop_back();
  }
  std::erase_if(draining_channels_, [](const auto& channel) { return channel->metrics().calls_open == 0; });
  if (suspect_probes_.empty()) {  // A watch stays on its old connection, whose member may freeze later.
    for (const auto& channel : draining_channels_) CloseIfUnresponsive(channel.get());
  }
  const bool busy = probe_request_ && connected() && channel_->metrics().calls_open > 0;
  if (busy && last_bytes_received_ == channel_->metrics().bytes.received && probe_ == nullptr) {
    probe_ =
        std::make_unique<InternalCall>([this, connection_id = connection_id_](const Status& end, std::string_view) {
          probe_ = nullptr;
          probe_timed_out_ =
              probe_request_ && end.code() == StatusCode::kDeadlineExceeded && connection_id == connection_id_;
          if (probe_timed_out_) ScheduleLivenessCheck(0);
        });
    if (!SendProbe(channel_.get(), probe_.get())) probe_ = nullptr;
  }
  recent_unary_call_ = false;
  if (busy || !draining_channels_.empty()) ScheduleLivenessCheck(options_.connect_timeout_ns);
}

}  // namespace quorate::client
