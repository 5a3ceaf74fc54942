#include "net/client/grpc_client.h"

#include <fcntl.h>

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <utility>

#include "base/check.h"
#include "base/reason.h"
#include "env/posix/host_port.h"
#include "net/client/h2_client_session.h"
#include "net/tcp_stream.h"
#include "net/tls_stream.h"

namespace quorate::net {

using boost::asio::ip::tcp;
using Local = boost::asio::local::stream_protocol;

Status ConnectError(const std::string& detail) {
  return {StatusCode::kUnavailable, "connect: " + detail, Reason::kConnectFailed};
}

Status DeadlineError() {
  return {StatusCode::kDeadlineExceeded, "context deadline exceeded", Reason::kDeadlineExceeded};
}

class GrpcChannel::Impl : public std::enable_shared_from_this<GrpcChannel::Impl>, private Timer {
 public:
  Impl(Reactor& reactor, ChannelOptions channel_options, OnState on_state)
      : reactor_(reactor), options_(channel_options), on_state_(std::move(on_state)), resolver_(reactor.context()) {}

  void Connect(const std::string& host, std::uint16_t port, std::shared_ptr<env::TlsContext> tls) {
    tls_ = std::move(tls);
    CHECK(state == ChannelState::kIdle || state == ChannelState::kClosed);
    const std::uint64_t attempt = ++attempt_;
    host_ = host;
    where_ = env::HostPort{host, port}.ToString();
    state = ChannelState::kConnecting;
    reactor_.Arm(*this, Reactor::NowNs() + options_.connect_timeout_ns);
    if (const std::string path = env::SocketPathOf(host); !path.empty()) return ConnectToFile(path, attempt);
    socket_ = std::make_unique<tcp::socket>(reactor_.context());
    resolver_.async_resolve(host, std::to_string(port),
                            [self = shared_from_this(), attempt](const boost::system::error_code& error,
                                                                 const tcp::resolver::results_type& found) {
                              if (attempt != self->attempt_ || self->socket_ == nullptr) return;
                              if (error) return self->ConnectFailed(error.message());
                              self->ConnectTo(found, attempt);
                            });
  }

  void Close() {
    if (session != nullptr) return session->CloseSoon();
    if (state == ChannelState::kConnecting) ConnectFailed("given up");
  }

  void Destroy() {
    on_state_ = nullptr;
    ++attempt_;
    Disarm();
    resolver_.cancel();
    socket_ = nullptr;
    if (session == nullptr) return;
    const auto gone = std::exchange(session, nullptr);
    gone->DropEvents();
    gone->CloseNow("the channel is closed");
  }

  ChannelState state = ChannelState::kIdle;
  ChannelMetrics metrics;
  std::string space;
  std::string token;
  std::shared_ptr<H2ClientSession> session;

 private:
  void OnTimer() override {
    if (session != nullptr) return session->CloseNow("no HTTP/2 SETTINGS before the connect timeout");
    ConnectFailed("timed out");
  }

  void ConnectTo(const tcp::resolver::results_type& found, std::uint64_t attempt) {
    boost::asio::async_connect(
        *socket_, found,
        [self = shared_from_this(), attempt](const boost::system::error_code& error, const tcp::endpoint&) {
          if (attempt != self->attempt_ || self->socket_ == nullptr) return;
          if (error) return self->ConnectFailed(error.message());
          self->RunSession(std::move(*std::exchange(self->socket_, nullptr)));
        });
  }

  void ConnectToFile(const std::string& path, std::uint64_t attempt) {
    auto socket = std::make_shared<Local::socket>(reactor_.context());
    socket->async_connect(path, [self = shared_from_this(), attempt, socket](const boost::system::error_code& error) {
      if (attempt != self->attempt_) return;
      if (error) return self->ConnectFailed(error.message());
      self->RunSession(std::move(*socket));
    });
  }

  void RunSession(boost::asio::generic::stream_protocol::socket socket) {
    ::fcntl(socket.native_handle(), F_SETFD, FD_CLOEXEC);  // a program that the user's starts has no part in it
    std::unique_ptr<Stream> stream = std::make_unique<TcpStream>(reactor_, std::move(socket));
    if (tls_ != nullptr) stream = TlsStream::Dial(reactor_, std::move(stream), *tls_, host_);
    // The session may outlive this by a turn; its events are dropped before that.
    H2ClientSession::Events events{
        [this] {
          Disarm();
          Become(ChannelState::kReady, Status::Ok());
        },
        [this] { Become(ChannelState::kDraining, Status::Ok()); },
        [this](const std::string& why) { SessionClosed(why); },
    };
    const std::string authority = host_.starts_with(env::kSocketFileScheme) ? "localhost" : where_;
    session = std::make_shared<H2ClientSession>(reactor_, std::move(stream), options_, authority, tls_ != nullptr,
                                                metrics, std::move(events));
    const auto running = session;
    running->NameSpace(space);
    running->SetToken(token);
    running->Start();
  }

  void SessionClosed(const std::string& why) {
    Disarm();
    const bool was_ready = state != ChannelState::kConnecting;
    session = nullptr;
    Become(ChannelState::kClosed, was_ready ? Status::Unavailable(why) : ConnectError(where_ + ": " + why));
  }

  void ConnectFailed(const std::string& why) {
    Disarm();
    ++attempt_;
    resolver_.cancel();
    socket_ = nullptr;
    Become(ChannelState::kClosed, ConnectError(where_ + ": " + why));
  }

  void Become(ChannelState next, const Status& why) {
    state = next;
    const auto self = shared_from_this();
    const OnState tell = on_state_;  // it may destroy the channel
    if (tell) tell(next, why);
  }

  Reactor& reactor_;
  const ChannelOptions options_;
  OnState on_state_;
  tcp::resolver resolver_;
  std::unique_ptr<tcp::socket> socket_;  // while connecting
  std::string host_;
  std::shared_ptr<env::TlsContext> tls_;  // null: without TLS
  std::string where_;                     // host and port, as HostPort writes them
  std::uint64_t attempt_ = 0;
};

GrpcChannel::GrpcChannel(Reactor& reactor, ChannelOptions options, OnState on_state)
    : impl_(std::make_shared<Impl>(reactor, options, std::move(on_state))) {}

GrpcChannel::~GrpcChannel() {
  impl_->Destroy();
}

void GrpcChannel::Connect(const std::string& host, std::uint16_t port, std::shared_ptr<env::TlsContext> tls,
                          std::string space, std::string token) {
  impl_->space = std::move(space);
  impl_->token = std::move(token);
  impl_->Connect(host, port, std::move(tls));
}

void GrpcChannel::Close() {
  impl_->Close();
}

ChannelState GrpcChannel::state() const {
  // The calls of a lost connection end before the state changes. Their handlers must see the loss already.
  return impl_->session != nullptr && impl_->session->closed() ? ChannelState::kClosed : impl_->state;
}

ClientCall* GrpcChannel::Start(std::string_view path, ClientCallHandler* handler, std::uint64_t timeout_ns,
                               const CallMetadata* metadata) {
  if (impl_->session == nullptr) return nullptr;
  return impl_->session->StartCall(path, {}, false, handler, timeout_ns, metadata);
}

ClientCall* GrpcChannel::Unary(std::string_view path, std::string request, ClientCallHandler* handler,
                               std::uint64_t timeout_ns, const CallMetadata* metadata) {
  if (impl_->session == nullptr) return nullptr;
  return impl_->session->StartCall(path, std::move(request), true, handler, timeout_ns, metadata);
}

const ChannelMetrics& GrpcChannel::metrics() const {
  return impl_->metrics;
}

}  // namespace quorate::net
