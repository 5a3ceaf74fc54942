#include "sql/service/remote_store.h"

#include <optional>
#include <utility>

#include "base/time_units.h"
#include "client/error_reasons.h"
#include "frontend/etcd/common/call_auth.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kTimeoutNs = 7 * kSecond;                // etcd's default request timeout.
constexpr std::uint64_t kReconnectDelayNs = 100 * kMillisecond;  // After a failed connection.
constexpr std::size_t kConnectRoundsMax = 3;                     // Rounds over all members before a request fails.

}  // namespace

class RemoteStore::Request final : public net::ClientCallHandler, public std::enable_shared_from_this<Request> {
 public:
  Request(RemoteStore& store, std::string path, std::string message, const net::ServerCall& call)
      : store_(store), path_(std::move(path)), message_(std::move(message)) {
    for (const char* name : {"token", "authorization"}) {
      if (std::optional<std::string> value = call.metadata(name)) metadata_.emplace_back(name, *std::move(value));
    }
    if (call.peer() != kOwnPeer) metadata_.emplace_back(frontend::etcd::kForwardedMetadata, "true");
  }

  // Returns false if the channel is not ready.
  bool Start(net::GrpcChannel* channel) {
    client_call_ = channel->Unary(path_, message_, this, kTimeoutNs, &metadata_);
    if (client_call_ != nullptr) self_ = shared_from_this();
    return client_call_ != nullptr;
  }
  // Returns true if the request has used up its attempts.
  bool RecordConnectFailure() { return ++failures_ >= kConnectRoundsMax * store_.addresses_.size(); }
  void Finish(const Status& status) {
    net::ServerCall* const call = std::exchange(call_, nullptr);
    if (call == nullptr) return;
    if (status.ok()) call->Send(std::move(response_));
    call->Finish(status);
  }
  void Attach(net::ServerCall* call) { call_ = call; }
  void Abandon() {
    call_ = nullptr;
    if (client_call_ != nullptr) client_call_->Cancel();
  }
  bool abandoned() const { return call_ == nullptr; }

  void OnMessage(std::string_view message) override { response_ = message; }
  void OnDone(const net::CallEnd& end) override {
    client_call_ = nullptr;
    const std::shared_ptr<Request> self = std::exchange(self_, nullptr);
    const bool retryable = end.status.code() == StatusCode::kUnavailable && !end.may_have_run && !abandoned();
    if (retryable && !RecordConnectFailure()) return store_.Send(self);
    Finish(client::WithReason(end.status));
  }

 private:
  RemoteStore& store_;
  const std::string path_;
  const std::string message_;
  net::CallMetadata metadata_;
  std::string response_;
  net::ServerCall* call_ = nullptr;
  net::ClientCall* client_call_ = nullptr;
  std::size_t failures_ = 0;
  std::shared_ptr<Request> self_;  // Keeps this object alive until OnDone.
};

class RemoteStore::Call final : public net::CallHandler {
 public:
  Call(RemoteStore& store, std::string_view path, net::ServerCall& call) : store_(store), path_(path), call_(call) {}

  void OnMessage(std::string_view message) override {
    if (request_ != nullptr) return;
    request_ = std::make_shared<Request>(store_, path_, std::string(message), call_);
    request_->Attach(&call_);
    store_.Send(request_);
  }
  void OnHalfClose() override {
    if (request_ == nullptr) call_.Finish(Status::Internal("a call without a request"));
  }
  void OnDone() override {
    if (request_ != nullptr) request_->Abandon();
  }

 private:
  RemoteStore& store_;
  const std::string path_;
  net::ServerCall& call_;
  std::shared_ptr<Request> request_;
};

RemoteStore::RemoteStore(net::Reactor& reactor, env::Executor& executor, std::vector<StoreAddress> addresses)
    : executor_(executor), addresses_(std::move(addresses)) {
  channel_ = std::make_unique<net::GrpcChannel>(
      reactor, net::ChannelOptions(),
      [this](net::ChannelState state, const Status& reason) { OnState(state, reason); });
}

RemoteStore::~RemoteStore() = default;

std::unique_ptr<net::CallHandler> RemoteStore::Open(std::string_view path, net::ServerCall& call) {
  return std::make_unique<Call>(*this, path, call);
}

void RemoteStore::Send(std::shared_ptr<Request> request) {
  if (waiting_.empty() && request->Start(channel_.get())) return;
  waiting_.push_back(std::move(request));
  if (may_connect_) Connect();
}

void RemoteStore::Connect() {
  const StoreAddress& address = addresses_[address_index_];
  may_connect_ = false;
  channel_->Connect(address.host, address.port, address.tls);
}

void RemoteStore::OnState(net::ChannelState state, const Status& reason) {
  if (state == net::ChannelState::kReady) {
    while (!waiting_.empty() && (waiting_.front()->abandoned() || waiting_.front()->Start(channel_.get()))) {
      waiting_.pop_front();
    }
  }
  if (state != net::ChannelState::kClosed) return;
  may_connect_ = true;
  address_index_ = (address_index_ + 1) % addresses_.size();
  std::deque<std::shared_ptr<Request>> still_waiting;
  for (std::shared_ptr<Request>& request : std::exchange(waiting_, {})) {
    if (request->abandoned()) continue;
    if (request->RecordConnectFailure()) {
      request->Finish(Status::Unavailable("the store does not answer: " + reason.message()));
    } else {
      still_waiting.push_back(std::move(request));
    }
  }
  waiting_ = std::move(still_waiting);
  if (waiting_.empty()) return;
  executor_.After(kReconnectDelayNs, lifetime_.Guard([this] {
    if (!waiting_.empty() && may_connect_) Connect();
  }));
}

}  // namespace quorate::server
