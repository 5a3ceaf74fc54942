#include "net/acceptor.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <cerrno>
#include <chrono>
#include <utility>
#include <vector>

#include "env/posix/listen_sockets.h"

namespace quorate::net {
namespace {

using boost::asio::ip::tcp;
using Local = boost::asio::local::stream_protocol;

constexpr int kBacklog = 4096;
constexpr std::chrono::milliseconds kAcceptRetry{100};

Status CannotListen(const std::string& where, const std::string& why) {
  return Status::Unavailable("cannot listen on " + where + ": " + why);
}

// Empty if `file` is the socket of a server that is gone; else what it is.
std::string WhoseFile(boost::asio::io_context& context, const Local::endpoint& file) {
  struct stat found {};
  if (::lstat(file.path().c_str(), &found) == 0 && !S_ISSOCK(found.st_mode)) return "there is a file that is no socket";
  Local::socket probe(context, Local());
  boost::system::error_code ignored;
  probe.native_non_blocking(true, ignored);  // a living server may have no room for one more
  const bool refused = ::connect(probe.native_handle(), file.data(), static_cast<socklen_t>(file.size())) != 0 &&
                       (errno == ECONNREFUSED || errno == ENOENT);
  return refused ? "" : "a running server listens there";
}

}  // namespace

Acceptor::Acceptor(boost::asio::io_context& context, OnSocket on_socket)
    : context_(context), on_socket_(std::move(on_socket)) {}

Result<std::uint16_t> Acceptor::Bind(const env::ListenHost& host, std::uint16_t port,
                                     std::vector<env::HostPort>* bound) {
  if (const std::string path = env::SocketPathOf(host.name); !path.empty()) {
    RETURN_IF_ERROR(BindFile(path));
    return std::uint16_t{0};
  }

  Result<std::vector<tcp::acceptor>> opened = env::ListenOnTcp(context_, host, port, bound);
  if (!opened.ok()) return CannotListen(env::HostPort{host.name, port}.ToString(), opened.status().message());
  for (tcp::acceptor& socket : *opened) {
    port = socket.local_endpoint().port();
    sockets_.push_back({std::move(socket), boost::asio::steady_timer(context_)});
  }
  return port;
}

Status Acceptor::BindFile(const std::string& path) {
  const std::string where = std::string(env::kSocketFileScheme) + path;
  const Local::endpoint endpoint(path);
  boost::system::error_code error;
  Local::acceptor socket(context_, Local());
  socket.bind(endpoint, error);
  if (error == boost::asio::error::address_in_use) {
    if (const std::string whose = WhoseFile(context_, endpoint); !whose.empty()) return CannotListen(where, whose);
    ::unlink(path.c_str());
    socket.bind(endpoint, error);
  }
  if (error) return CannotListen(where, error.message());
  file_ = path;
  socket.listen(kBacklog, error);
  if (error) return CannotListen(where, error.message());
  sockets_.push_back({std::move(socket), boost::asio::steady_timer(context_)});
  return Status::Ok();
}

void Acceptor::Accept() {
  for (Socket& socket : sockets_) AcceptOn(socket);
}

void Acceptor::AcceptOn(Socket& socket) {
  socket.acceptor.async_accept(
      [self = shared_from_this(), &socket](const boost::system::error_code& error, Protocol::socket accepted) {
        if (!socket.acceptor.is_open()) return;
        if (error == boost::asio::error::no_descriptors || error == boost::asio::error::no_memory ||
            error == boost::asio::error::no_buffer_space) {
          self->AcceptLater(socket);
          return;
        }
        if (!error) self->on_socket_(std::move(accepted));
        self->AcceptOn(socket);
      });
}

// Out of file descriptors or memory: the next accept would fail as well, and at once.
void Acceptor::AcceptLater(Socket& socket) {
  socket.retry.expires_after(kAcceptRetry);
  socket.retry.async_wait([self = shared_from_this(), &socket](const boost::system::error_code& error) {
    if (!error && socket.acceptor.is_open()) self->AcceptOn(socket);
  });
}

void Acceptor::AcceptQueuedAndClose() {
  std::vector<Protocol::socket> queued;
  for (Socket& socket : sockets_) {
    boost::system::error_code error;
    socket.acceptor.non_blocking(true, error);
    for (int count = 0; !error && count < kBacklog; ++count) {
      Protocol::socket accepted = socket.acceptor.accept(error);
      if (!error) queued.push_back(std::move(accepted));
    }
  }
  Close();
  for (Protocol::socket& socket : queued) on_socket_(std::move(socket));
}

void Acceptor::Close() {
  for (Socket& socket : sockets_) {
    boost::system::error_code ignored;
    socket.acceptor.close(ignored);
    socket.retry.cancel();
  }
  if (!file_.empty()) ::unlink(std::exchange(file_, {}).c_str());
}

}  // namespace quorate::net
