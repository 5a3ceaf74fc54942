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

#include "env/posix/host_port.h"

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
    : context_(context), socket_(context), retry_(context), on_socket_(std::move(on_socket)) {}

Result<std::uint16_t> Acceptor::Bind(const std::string& host, std::uint16_t port) {
  const std::string path = env::SocketPathOf(host);
  if (path.empty()) return BindPort(host, port);
  RETURN_IF_ERROR(BindFile(path));
  return std::uint16_t{0};
}

Result<std::uint16_t> Acceptor::BindPort(const std::string& host, std::uint16_t port) {
  const std::string where = host + ":" + std::to_string(port);
  boost::system::error_code error;
  tcp::resolver resolver(context_);
  const auto found = resolver.resolve(host, std::to_string(port), tcp::resolver::passive, error);
  if (error || found.empty()) return Status::Unavailable("cannot resolve " + where + ": " + error.message());
  const tcp::endpoint endpoint = found.begin()->endpoint();
  tcp::acceptor socket(context_);
  socket.open(endpoint.protocol(), error);
  if (!error) socket.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) socket.bind(endpoint, error);
  if (!error) socket.listen(kBacklog, error);
  if (error) return CannotListen(where, error.message());
  const std::uint16_t bound = socket.local_endpoint(error).port();
  socket_ = std::move(socket);
  return bound;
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
  socket_ = std::move(socket);
  return Status::Ok();
}

void Acceptor::Accept() {
  socket_.async_accept([self = shared_from_this()](const boost::system::error_code& error, Protocol::socket socket) {
    if (!self->socket_.is_open()) return;
    if (error == boost::asio::error::no_descriptors || error == boost::asio::error::no_memory ||
        error == boost::asio::error::no_buffer_space) {
      return self->AcceptLater();
    }
    if (!error) self->on_socket_(std::move(socket));
    self->Accept();
  });
}

// Out of file descriptors or memory: the next accept would fail as well, and at once.
void Acceptor::AcceptLater() {
  retry_.expires_after(kAcceptRetry);
  retry_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
    if (!error && self->socket_.is_open()) self->Accept();
  });
}

void Acceptor::AcceptQueuedAndClose() {
  boost::system::error_code error;
  socket_.non_blocking(true, error);
  std::vector<Protocol::socket> queued;
  while (!error && queued.size() < kBacklog) {
    Protocol::socket socket = socket_.accept(error);
    if (!error) queued.push_back(std::move(socket));
  }
  Close();
  for (Protocol::socket& socket : queued) on_socket_(std::move(socket));
}

void Acceptor::Close() {
  boost::system::error_code ignored;
  socket_.close(ignored);
  retry_.cancel();
  if (!file_.empty()) ::unlink(std::exchange(file_, {}).c_str());
}

}  // namespace quorate::net
