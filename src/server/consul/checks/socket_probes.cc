#include "server/consul/checks/socket_probes.h"

#include <array>
#include <boost/asio/ip/udp.hpp>
#include <boost/asio/post.hpp>
#include <utility>

#include "env/posix/socket_wire.h"

namespace quorate::server::consul {
namespace {

using boost::asio::ip::tcp;
using boost::asio::ip::udp;

class TlsHandshakeProbe : public std::enable_shared_from_this<TlsHandshakeProbe> {
 public:
  TlsHandshakeProbe(tcp::socket socket, std::shared_ptr<env::TlsContext> tls, SocketProbeDone done)
      : socket_(std::move(socket)), tls_(std::move(tls)), done_(std::move(done)) {
    boost::system::error_code ignored;  // If the socket is broken, the handshake fails too.
    socket_.non_blocking(true, ignored);
  }

  void Await(tcp::socket::wait_type event) {
    socket_.async_wait(event, [weak = weak_from_this()](const boost::system::error_code& error) {
      const auto self = weak.lock();
      if (self == nullptr) return;
      if (error) {
        self->done_(Status::Unavailable(error.message()));
      } else {
        self->Advance();
      }
    });
  }

 private:
  void Advance() {
    switch (session_->Handshake().state) {
      case env::TlsSession::State::kWantRead:
        Await(tcp::socket::wait_read);
        break;
      case env::TlsSession::State::kWantWrite:
        Await(tcp::socket::wait_write);
        break;
      case env::TlsSession::State::kOk:
        session_->SendEnd();
        done_(Status::Ok());
        break;
      case env::TlsSession::State::kEnded:
      case env::TlsSession::State::kFailed:
        done_(
            Status::Unavailable(session_->failure().empty() ? "closed during the TLS handshake" : session_->failure()));
        break;
    }
  }

  tcp::socket socket_;
  env::SocketWire wire_{socket_.native_handle()};
  const std::shared_ptr<env::TlsContext> tls_;
  const std::unique_ptr<env::TlsSession> session_ = tls_->Dial(wire_, "");  // The context knows the server's name.
  const SocketProbeDone done_;
};

struct UdpProbe {
  udp::socket socket;
  SocketProbeDone done;
  std::array<char, 1> reply = {};
};

}  // namespace

std::shared_ptr<void> StartTlsHandshake(tcp::socket socket, std::shared_ptr<env::TlsContext> tls,
                                        SocketProbeDone done) {
  auto probe = std::make_shared<TlsHandshakeProbe>(std::move(socket), std::move(tls), std::move(done));
  probe->Await(tcp::socket::wait_write);
  return probe;
}

std::shared_ptr<void> StartUdpExchange(boost::asio::io_context& context, const env::HostPort& endpoint,
                                       SocketProbeDone done) {
  auto probe = std::make_shared<UdpProbe>(UdpProbe{udp::socket(context), std::move(done)});
  const auto finish = [weak = std::weak_ptr(probe)](const boost::system::error_code& error, std::size_t /*bytes*/) {
    if (const auto self = weak.lock()) self->done(error ? Status::Unavailable(error.message()) : Status::Ok());
  };

  // Only a connected socket learns that the host has rejected a datagram.
  boost::system::error_code error;
  const boost::asio::ip::address address = boost::asio::ip::make_address(endpoint.host, error);
  if (!error) probe->socket.connect({address, endpoint.port}, error);
  if (!error) probe->socket.send(boost::asio::const_buffer(), 0, error);
  if (error) {
    boost::asio::post(context, [finish, error] { finish(error, 0); });
  } else {
    probe->socket.async_receive(boost::asio::buffer(probe->reply), finish);
  }
  return probe;
}

}  // namespace quorate::server::consul
