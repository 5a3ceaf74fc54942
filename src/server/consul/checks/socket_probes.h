// The steps of TCP and UDP checks that wait on a socket. They run on the reactor's thread. Each calls `done` once, from
// the event loop. Destroying the returned handle cancels the step. The caller enforces the timeout.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"

namespace quorate::server::consul {

using SocketProbeDone = std::function<void(const Status&)>;

// Performs a TLS handshake on a connected socket.
[[nodiscard]] std::shared_ptr<void> StartTlsHandshake(boost::asio::ip::tcp::socket socket,
                                                      std::shared_ptr<env::TlsContext> tls, SocketProbeDone done);

// Sends an empty datagram to an IP address. Succeeds if a reply arrives, and fails if the host rejects the datagram.
// Many services never reply, so `done` may not be called at all.
[[nodiscard]] std::shared_ptr<void> StartUdpExchange(boost::asio::io_context& context, const env::HostPort& endpoint,
                                                     SocketProbeDone done);

}  // namespace quorate::server::consul
