// Binds the sockets of a listen address. Every port of a server uses these functions, so all follow the same rules:
//
// - A name stands for all of its addresses that this host has. Clients differ in which one they try.
// - "::" serves both IP families, whatever the system's default is. On a kernel without IPv6, it serves IPv4.
// - "0.0.0.0" serves only IPv4. See WithBothFamilies in host_port.h.
//
// The functions block while they look up a name. Any thread.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/udp.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/posix/host_port.h"

namespace quorate::env {

// Returns sockets that listen, all on the same port. Port 0 chooses a free one. An UNAVAILABLE error has only the
// reason, so that the caller can name the setting.
//
// If `bound` is given, the addresses that it covers are skipped, so the result may be empty. The others are added to
// it. A list such as "localhost:2379,127.0.0.1:2379" needs this.
Result<std::vector<boost::asio::ip::tcp::acceptor>> ListenOnTcp(boost::asio::io_context& context,
                                                                const ListenHost& host, std::uint16_t port,
                                                                std::vector<HostPort>* bound = nullptr);
Result<std::vector<boost::asio::ip::udp::socket>> BindUdp(boost::asio::io_context& context, const ListenHost& host,
                                                          std::uint16_t port, std::vector<HostPort>* bound = nullptr);

// Returns the loopback address at which a local client reaches a port that serves both families: `preferred`, which is
// "127.0.0.1" or "::1", or the other one if this host has only that.
std::string AvailableLoopback(const std::string& preferred);

}  // namespace quorate::env
