#include "client/library/members.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "client/library/wire.h"
#include "client/paths.h"

namespace quorate::client {
namespace {

constexpr std::uint64_t kPauseNs = 100'000'000;  // after the first round of members that did not help; then longer
constexpr std::size_t kPauseDoublings = 4;
constexpr std::uint64_t kIdleCheckFactor = 5;  // a watch alone can wait longer than a request

std::string ProbeRequest() {
  Get any{Keys::All()};
  any.count_only = any.serializable = true;
  any.limit = 1;
  return Encode(any);
}

}  // namespace

// A call of our own.
struct Members::Question : net::ClientCallHandler {
  explicit Question(std::function<void(const Status&, std::string_view)> on_done) : then(std::move(on_done)) {}
  void OnMessage(std::string_view message) override { response = message; }
  void OnDone(const net::CallEnd& end) override {
    const auto callback = std::move(then);  // which may end this
    const std::string words = std::move(response);
    if (callback) callback(end.status, words);
  }
  std::function<void(const Status&, std::string_view)> then;
  std::string response;
};

Members::Members(net::Reactor& reactor, std::vector<Endpoint> endpoints, const quorate::ClientOptions& options)
    : reactor_(reactor),
      endpoints_(std::move(endpoints)),
      user_(options.user),
      password_(options.password),
      timeout_ns_(static_cast<std::uint64_t>(std::max<std::int64_t>(options.connect_timeout.count(), 1))),
      signed_in_(user_.empty()),
      pause_(reactor.context()),
      liveness_timer_(reactor.context()) {}

Members::~Members() {
  for (const auto& question : {sign_in_.get(), probe_.get()}) {
    if (question != nullptr) question->then = nullptr;
  }
  left_.clear();
  channel_ = nullptr;
}

net::ClientCall* Members::Start(std::string_view path, std::string message, net::ClientCallHandler* handler,
                                std::uint64_t timeout_ns, bool streams, net::CallMetadata more) {
  if (!connected() || !signed_in_) return nullptr;
  net::ClientCall* call = nullptr;
  if (streams) more.emplace_back("hasleader", "true");
  if (!more.empty()) more.insert(more.begin(), metadata_.begin(), metadata_.end());
  const net::CallMetadata& metadata = more.empty() ? metadata_ : more;
  if (streams) {
    call = channel_->Start(path, handler, timeout_ns, &metadata);
    if (call != nullptr) call->Send(std::move(message));
  } else {
    call = channel_->Unary(path, std::move(message), handler, timeout_ns, &metadata);
    if (!std::exchange(recent_unary_call_, true)) ScheduleLivenessCheck(timeout_ns_);
  }
  if (!looking_) ScheduleLivenessCheck(timeout_ns_ * kIdleCheckFactor);
  if (call == nullptr) Leave(link_);  // it takes no more calls
  return call;
}

void Members::Wait(Waiter* waiter) {
  if (!std::exchange(waiter->waits_, true)) waiter->place_ = waiters_.insert(waiters_.end(), waiter);
  Connect();
}

void Members::Forget(Waiter* waiter) {
  if (std::exchange(waiter->waits_, false)) waiters_.erase(waiter->place_);
}

void Members::Connect() {
  if (pausing_ || waiters_.empty()) return;
  if (channel_ != nullptr) {
    if (!connected()) return;
    return signed_in_ ? Admit() : SignIn();  // a call may come back from a connection that was left long ago
  }
  const Endpoint& to = endpoints_[at_];
  const std::uint64_t link = ++link_;
  net::ChannelOptions options;
  options.connect_timeout_ns = timeout_ns_;
  channel_ = std::make_unique<net::GrpcChannel>(
      reactor_, options, [this, link](net::ChannelState state, const Status& why) { OnState(link, state, why); });
  channel_->Connect(to.host, to.port, to.tls, to.space);
}

void Members::OnState(std::uint64_t link, net::ChannelState state, const Status& why) {
  if (link != link_ || channel_ == nullptr) return;
  switch (state) {
    case net::ChannelState::kReady:
      return signed_in_ ? Admit() : SignIn();
    case net::ChannelState::kDraining:
      return Leave(link);
    case net::ChannelState::kClosed:
      failure_ = why;
      return Leave(link);
    default:
      return;
  }
}

void Members::Leave(std::uint64_t link) {
  if (link != link_ || channel_ == nullptr) return;
  left_.push_back(std::move(channel_));  // not ended here: this may be one of its calls
  if (!looking_) ScheduleLivenessCheck(timeout_ns_);
  at_ = (at_ + 1) % endpoints_.size();
  ++failures_;
  if (failures_ % endpoints_.size() != 0) return Connect();
  const std::size_t rounds = failures_ / endpoints_.size();
  pausing_ = true;
  pause_.expires_after(std::chrono::nanoseconds(kPauseNs << std::min(rounds - 1, kPauseDoublings)));
  pause_.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    pausing_ = false;
    Connect();
  });
}

void Members::Suspect(std::uint64_t link) {
  if (link != link_ || channel_ == nullptr) return;
  const auto probe = last_probes_.emplace(last_probes_.end());
  *probe = std::make_unique<Question>([this, probe, channel = channel_.get()](const Status& end, std::string_view) {
    if (end.code() == StatusCode::kDeadlineExceeded) channel->Close();
    last_probes_.erase(probe);
  });
  if (channel_->Unary(path::kRange, ProbeRequest(), probe->get(), timeout_ns_, &metadata_) == nullptr) {
    last_probes_.erase(probe);
  }
  Leave(link);
}

void Members::SignIn() {
  if (sign_in_ != nullptr) return;
  sign_in_ = std::make_unique<Question>(
      [this, link = link_](const Status& end, std::string_view response) { OnSignedIn(link, end, response); });
  if (channel_->Unary(path::kAuthenticate, EncodeSignIn(user_, password_), sign_in_.get(), timeout_ns_) == nullptr) {
    sign_in_ = nullptr;  // the connection is about to end
  }
}

void Members::OnSignedIn(std::uint64_t link, const Status& end, std::string_view response) {
  sign_in_ = nullptr;
  const bool off = end.message() == "etcdserver: authentication is not enabled";
  std::string token;
  if (end.ok() && DecodeToken(response, &token)) metadata_ = {{"token", token}};
  if (off) metadata_.clear();
  if (end.ok() || off) {
    signed_in_ = true;
    return Admit();
  }
  failure_ = end;
  if (end.code() == StatusCode::kUnavailable || end.code() == StatusCode::kDeadlineExceeded) return Leave(link);
  for (Waiter* const waiter : std::vector<Waiter*>(waiters_.begin(), waiters_.end())) {
    if (!waiter->waits_) continue;
    Forget(waiter);
    waiter->OnRefused(end);
  }
}

bool Members::ReauthenticateIfExpired(const Status& refusal) {
  const bool old = refusal.message() == "etcdserver: invalid auth token" ||
                   refusal.message() == "etcdserver: revision of auth store is old";
  if (!old || user_.empty()) return false;
  signed_in_ = false;
  return true;
}

void Members::Admit() {
  failure_ = Status::Ok();
  // Each may wait anew at once, behind these.
  for (std::size_t left = waiters_.size(); left > 0 && !waiters_.empty(); --left) {
    Waiter* const waiter = waiters_.front();
    Forget(waiter);
    waiter->OnMember();
  }
}

void Members::ScheduleLivenessCheck(std::uint64_t ns) {
  looking_ = true;
  received_ = channel_ == nullptr ? 0 : channel_->metrics().bytes.received;
  liveness_timer_.expires_after(std::chrono::nanoseconds(ns));
  liveness_timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error) CheckLiveness();
  });
}

void Members::CheckLiveness() {
  looking_ = false;
  if (std::exchange(silent_, false) && channel_ != nullptr) {
    failure_ = Status::Unavailable(endpoints_[at_].ToString() + " does not answer");
    Leave(link_);
    const std::unique_ptr<net::GrpcChannel> silent = std::move(left_.back());  // its calls end, and go elsewhere
    left_.pop_back();
  }
  std::erase_if(left_, [](const auto& channel) { return channel->metrics().calls_open == 0; });
  const bool busy = connected() && channel_->metrics().calls_open > 0;
  if (busy && received_ == channel_->metrics().bytes.received && probe_ == nullptr) {
    probe_ = std::make_unique<Question>([this, link = link_](const Status& end, std::string_view) {
      probe_ = nullptr;
      silent_ = end.code() == StatusCode::kDeadlineExceeded && link == link_;
      if (silent_) ScheduleLivenessCheck(0);
    });
    if (channel_->Unary(path::kRange, ProbeRequest(), probe_.get(), timeout_ns_, &metadata_) == nullptr)
      probe_ = nullptr;
  }
  const bool recent_unary_call = std::exchange(recent_unary_call_, false);
  if (busy || !left_.empty()) ScheduleLivenessCheck(recent_unary_call ? timeout_ns_ : timeout_ns_ * kIdleCheckFactor);
}

}  // namespace quorate::client
