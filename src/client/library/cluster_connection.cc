#include "client/library/cluster_connection.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <random>
#include <utility>

#include "base/time_units.h"
#include "client/error_reasons.h"
#include "client/library/wire.h"
#include "client/outcome.h"
#include "client/paths.h"

namespace quorate::client {
namespace {

constexpr std::uint64_t kBackoffNs =
    100 * kMillisecond;  // After the first failed round. Doubles with each further round.
constexpr std::size_t kBackoffDoublingsMax = 3;

std::string ProbeRequest() {
  Get get{std::string(1, '\0')};
  get.count_only = get.serializable = true;
  return Encode(get);
}

}  // namespace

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

ClusterConnection::ClusterConnection(net::Reactor& reactor, std::vector<Endpoint> endpoints,
                                     const quorate::ClientOptions& options)
    : reactor_(reactor),
      endpoints_(std::move(endpoints)),
      user_(options.user),
      password_(options.password),
      timeout_ns_(static_cast<std::uint64_t>(std::max<std::int64_t>(options.connect_timeout.count(), 1))),
      authenticated_(user_.empty()),
      backoff_timer_(reactor.context()),
      liveness_timer_(reactor.context()) {}

ClusterConnection::~ClusterConnection() {
  for (const auto& call : {auth_call_.get(), probe_.get()}) {
    if (call != nullptr) call->then = nullptr;
  }
  draining_channels_.clear();
  channel_ = nullptr;
}

net::ClientCall* ClusterConnection::Start(std::string_view path, std::string message, net::ClientCallHandler* handler,
                                          std::uint64_t timeout_ns, bool streaming, net::CallMetadata extra_metadata) {
  if (!connected() || !authenticated_) return nullptr;
  net::ClientCall* call = nullptr;
  if (streaming) extra_metadata.emplace_back(kRequireLeaderMetadata, "true");
  if (!extra_metadata.empty()) extra_metadata.insert(extra_metadata.begin(), metadata_.begin(), metadata_.end());
  const net::CallMetadata& metadata = extra_metadata.empty() ? metadata_ : extra_metadata;
  if (streaming) {
    call = channel_->Start(path, handler, timeout_ns, &metadata);
    if (call != nullptr) call->Send(std::move(message));
  } else {
    call = channel_->Unary(path, std::move(message), handler, timeout_ns, &metadata);
    if (!std::exchange(recent_unary_call_, true)) ScheduleLivenessCheck(timeout_ns_);
  }
  if (!liveness_check_scheduled_) ScheduleLivenessCheck(timeout_ns_);
  if (call == nullptr) FailOver(connection_id_);  // The channel accepts no more calls.
  return call;
}

void ClusterConnection::AddWaiter(Waiter* waiter) {
  if (!std::exchange(waiter->waiting_, true)) waiter->position_ = waiters_.insert(waiters_.end(), waiter);
  Connect();
}

void ClusterConnection::RemoveWaiter(Waiter* waiter) {
  if (std::exchange(waiter->waiting_, false)) waiters_.erase(waiter->position_);
}

void ClusterConnection::Connect() {
  if (backing_off_ || waiters_.empty()) return;
  if (channel_ != nullptr) {
    if (!connected()) return;
    return authenticated_ ? NotifyWaiters()
                          : Authenticate();  // A call on an old connection may retry long after the failover.
  }
  const Endpoint& endpoint = endpoints_[endpoint_index_];
  const std::uint64_t connection_id = ++connection_id_;
  net::ChannelOptions options;
  options.connect_timeout_ns = timeout_ns_;
  channel_ = std::make_unique<net::GrpcChannel>(
      reactor_, options,
      [this, connection_id](net::ChannelState state, const Status& status) { OnState(connection_id, state, status); });
  channel_->Connect(endpoint.host, endpoint.port, endpoint.tls, endpoint.space);
}

void ClusterConnection::OnState(std::uint64_t connection_id, net::ChannelState state, const Status& status) {
  if (connection_id != connection_id_ || channel_ == nullptr) return;
  switch (state) {
    case net::ChannelState::kReady:
      return authenticated_ ? NotifyWaiters() : Authenticate();
    case net::ChannelState::kDraining:
      return FailOver(connection_id);
    case net::ChannelState::kClosed:
      last_error_ = status;
      return FailOver(connection_id);
    default:
      return;
  }
}

void ClusterConnection::FailOver(std::uint64_t connection_id) {
  if (connection_id != connection_id_ || channel_ == nullptr) return;
  draining_channels_.push_back(std::move(channel_));  // Keep it alive: the caller may be one of its calls.
  if (!liveness_check_scheduled_) ScheduleLivenessCheck(timeout_ns_);
  endpoint_index_ = (endpoint_index_ + 1) % endpoints_.size();
  ++consecutive_failures_;
  if (consecutive_failures_ % endpoints_.size() != 0) return Connect();
  const std::size_t rounds = consecutive_failures_ / endpoints_.size();
  backing_off_ = true;
  const std::uint64_t pause_ns = kBackoffNs << std::min(rounds - 1, kBackoffDoublingsMax);
  const std::uint64_t jitter_ns = std::random_device()() % (pause_ns / 2);
  backoff_timer_.expires_after(std::chrono::nanoseconds(pause_ns - jitter_ns));
  backoff_timer_.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    backing_off_ = false;
    Connect();
  });
}

void ClusterConnection::ProbeAndFailOver(std::uint64_t connection_id) {
  if (connection_id != connection_id_ || channel_ == nullptr) return;
  CloseIfUnresponsive(channel_.get());
  FailOver(connection_id);
}

void ClusterConnection::CloseIfUnresponsive(net::GrpcChannel* channel) {
  const auto probe = suspect_probes_.emplace(suspect_probes_.end());
  *probe = std::make_unique<InternalCall>([this, probe, channel](const Status& end, std::string_view) {
    if (end.code() == StatusCode::kDeadlineExceeded) channel->Close();
    suspect_probes_.erase(probe);
  });
  if (channel->Unary(path::kRange, ProbeRequest(), probe->get(), timeout_ns_, &metadata_) == nullptr) {
    suspect_probes_.erase(probe);
  }
}

void ClusterConnection::Authenticate() {
  if (auth_call_ != nullptr) return;
  auth_call_ = std::make_unique<InternalCall>(
      [this, connection_id = connection_id_](const Status& end, std::string_view response) {
        OnAuthenticated(connection_id, end, response);
      });
  net::CallMetadata metadata;
  // Later rounds accept any member, because one without a leader may still report that authentication is off.
  if (consecutive_failures_ < endpoints_.size()) metadata.emplace_back(kRequireLeaderMetadata, "true");
  if (channel_->Unary(path::kAuthenticate, EncodeAuthenticateRequest(user_, password_), auth_call_.get(),
                      timeout_ns_ << std::min(login_timeouts_, kBackoffDoublingsMax), &metadata) == nullptr) {
    auth_call_ = nullptr;  // The connection is closing.
  }
}

void ClusterConnection::OnAuthenticated(std::uint64_t connection_id, const Status& status, std::string_view response) {
  auth_call_ = nullptr;
  login_timeouts_ = status.code() == StatusCode::kDeadlineExceeded ? login_timeouts_ + 1 : 0;
  const bool auth_disabled = status.reason() == Reason::kAuthNotEnabled;
  std::string token;
  if (status.ok() && DecodeToken(response, &token)) metadata_ = {{"token", token}};
  if (auth_disabled) metadata_.clear();
  if (status.ok() || auth_disabled) {
    authenticated_ = true;
    return NotifyWaiters();
  }
  last_error_ = status;
  if (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded) {
    FailOver(connection_id);
    Connect();  // A newer connection may have been waiting for this login.
    return;
  }
  for (Waiter* const waiter : std::vector<Waiter*>(waiters_.begin(), waiters_.end())) {
    if (!waiter->waiting_) continue;
    RemoveWaiter(waiter);
    waiter->OnAuthFailed(status);
  }
}

bool ClusterConnection::ReauthenticateIfExpired(const Status& refusal) {
  const bool token_expired =
      refusal.reason() == Reason::kInvalidAuthToken || refusal.reason() == Reason::kAuthRevisionOld;
  if (!token_expired || user_.empty()) return false;
  authenticated_ = false;
  return true;
}

void ClusterConnection::NotifyWaiters() {
  last_error_ = Status::Ok();
  // A waiter may add itself again immediately, so notify only those that are already queued.
  for (std::size_t remaining = waiters_.size(); remaining > 0 && !waiters_.empty(); --remaining) {
    Waiter* const waiter = waiters_.front();
    RemoveWaiter(waiter);
    waiter->OnConnected();
  }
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
    last_error_ = Status::Unavailable(endpoints_[endpoint_index_].ToString() + " does not answer");
    FailOver(connection_id_);
    const std::unique_ptr<net::GrpcChannel> unresponsive =
        std::move(draining_channels_.back());  // Destroying the channel ends its calls.
    draining_channels_.pop_back();
  }
  std::erase_if(draining_channels_, [](const auto& channel) { return channel->metrics().calls_open == 0; });
  if (suspect_probes_.empty()) {  // A watch stays on its old connection, whose member may freeze later.
    for (const auto& channel : draining_channels_) CloseIfUnresponsive(channel.get());
  }
  const bool busy = connected() && channel_->metrics().calls_open > 0;
  if (busy && last_bytes_received_ == channel_->metrics().bytes.received && probe_ == nullptr) {
    probe_ =
        std::make_unique<InternalCall>([this, connection_id = connection_id_](const Status& end, std::string_view) {
          probe_ = nullptr;
          probe_timed_out_ = end.code() == StatusCode::kDeadlineExceeded && connection_id == connection_id_;
          if (probe_timed_out_) ScheduleLivenessCheck(0);
        });
    if (channel_->Unary(path::kRange, ProbeRequest(), probe_.get(), timeout_ns_, &metadata_) == nullptr)
      probe_ = nullptr;
  }
  recent_unary_call_ = false;
  if (busy || !draining_channels_.empty()) ScheduleLivenessCheck(timeout_ns_);
}

}  // namespace quorate::client
