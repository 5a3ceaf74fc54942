#include "env/posix/listen_sockets.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <string>
#include <type_traits>
#include <utility>

#include "base/log.h"

namespace quorate::env {
namespace {

using ListenIp = boost::asio::ip::address;

constexpr int kListenBacklog = 4096;
constexpr int kFreePortAttempts = 10;

Result<std::vector<ListenIp>> LookUpListenHost(boost::asio::io_context& context, const ListenHost& host) {
  using Resolver = boost::asio::ip::tcp::resolver;
  if (host.name == "*") return std::vector<ListenIp>{boost::asio::ip::address_v4::any()};

  std::vector<ListenIp> addresses;
  for (const std::string& text : host.addresses.empty() ? std::vector{host.name} : host.addresses) {
    boost::system::error_code error;
    for (const auto& entry : Resolver(context).resolve(text, "0", Resolver::passive, error)) {
      const ListenIp address = entry.endpoint().address();
      if (!std::ranges::contains(addresses, address)) addresses.push_back(address);
    }
    if (error) return Status::Unavailable("the host does not resolve: " + error.message());
  }
  return addresses;
}

bool IsCovered(const std::vector<HostPort>& bound, const ListenIp& address, std::uint16_t port) {
  return std::ranges::contains(bound, HostPort{address.to_string(), port}) ||
         std::ranges::contains(bound, HostPort{"::", port}) ||
         (address.is_v4() && std::ranges::contains(bound, HostPort{"0.0.0.0", port}));
}

template <class Socket>
boost::system::error_code BindOne(Socket& socket, const ListenIp& address, std::uint16_t port, bool leaves_ipv4) {
  constexpr bool kIsTcp = std::is_same_v<Socket, boost::asio::ip::tcp::acceptor>;
  const typename Socket::endpoint_type endpoint(address, port);
  const bool is_ipv6_wildcard = address.is_v6() && address.is_unspecified();

  boost::system::error_code error;
  socket.open(endpoint.protocol(), error);
  if (is_ipv6_wildcard && error == boost::asio::error::address_family_not_supported)
    return BindOne(socket, boost::asio::ip::address_v4::any(), port, leaves_ipv4);

  if (!error && is_ipv6_wildcard) socket.set_option(boost::asio::ip::v6_only(leaves_ipv4), error);
  // For UDP, the option would let two servers share the port.
  if (!error && kIsTcp) socket.set_option(typename Socket::reuse_address(true), error);
  if (!error) socket.bind(endpoint, error);
  if constexpr (kIsTcp) {
    if (!error) socket.listen(kListenBacklog, error);
  }
  return error;
}

// Returns true if the error of a bind means that this host does not have `address`.
bool IsForeign(const ListenIp& address, const boost::system::error_code& error) {
  // A hosts file cannot say on which interface a link-local address is, and the kernel refuses one without it.
  const bool lacks_zone = address.is_v6() && address.to_v6().is_link_local() && address.to_v6().scope_id() == 0;
  return error == boost::system::errc::address_not_available ||
         error == boost::asio::error::address_family_not_supported || (error && lacks_zone);
}

template <class Socket>
Result<std::vector<Socket>> BindEach(boost::asio::io_context& context, const std::vector<ListenIp>& addresses,
                                     std::uint16_t port, std::vector<HostPort>* bound) {
  std::vector<HostPort> covered = bound == nullptr ? std::vector<HostPort>() : *bound;
  std::vector<Socket> sockets;
  boost::system::error_code error;
  std::size_t foreign_count = 0;

  for (const ListenIp& address : addresses) {
    if (IsCovered(covered, address, port)) continue;
    Socket socket(context);
    error = BindOne(socket, address, port, std::ranges::contains(covered, HostPort{"0.0.0.0", port}));
    if (IsForeign(address, error)) {
      LogDebug("not listening on " + HostPort{address.to_string(), port}.ToString() + ": " + error.message());
      ++foreign_count;
      continue;
    }
    // A busy address fails the whole name, because some of its clients would reach another server.
    if (error) return Status::Unavailable(error.message());

    port = socket.local_endpoint().port();
    covered.push_back({address.to_string(), port});
    sockets.push_back(std::move(socket));
  }

  if (foreign_count == addresses.size()) return Status::Unavailable(error.message());
  if (bound != nullptr) *bound = std::move(covered);
  return sockets;
}

template <class Socket>
Result<std::vector<Socket>> BindAll(boost::asio::io_context& context, const ListenHost& host, std::uint16_t port,
                                    std::vector<HostPort>* bound) {
  ASSIGN_OR_RETURN(const std::vector<ListenIp> addresses, LookUpListenHost(context, host));
  // The port that the kernel chooses for the first address may be in use on a later one.
  const int attempts = port == 0 && addresses.size() > 1 ? kFreePortAttempts : 1;
  for (int attempt = 1;; ++attempt) {
    Result<std::vector<Socket>> sockets = BindEach<Socket>(context, addresses, port, bound);
    if (sockets.ok() || attempt == attempts) return sockets;
  }
}

}  // namespace

Result<std::vector<boost::asio::ip::tcp::acceptor>> ListenOnTcp(boost::asio::io_context& context,
                                                                const ListenHost& host, std::uint16_t port,
                                                                std::vector<HostPort>* bound) {
  return BindAll<boost::asio::ip::tcp::acceptor>(context, host, port, bound);
}

Result<std::vector<boost::asio::ip::udp::socket>> BindUdp(boost::asio::io_context& context, const ListenHost& host,
                                                          std::uint16_t port, std::vector<HostPort>* bound) {
  return BindAll<boost::asio::ip::udp::socket>(context, host, port, bound);
}

std::string AvailableLoopback(const std::string& preferred) {
  boost::asio::io_context context;
  if (BindUdp(context, preferred, 0).ok()) return preferred;
  const std::string other = preferred == "::1" ? "127.0.0.1" : "::1";
  return BindUdp(context, other, 0).ok() ? other : preferred;
}

}  // namespace quorate::env
