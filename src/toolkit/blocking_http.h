// Functions that make one HTTP/1.1 request or one connection attempt, and block the calling thread until it has ended.
// Each call runs its own event loop, so they may be called on any thread.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/endpoint.h"
#include "net/client/http_client.h"

namespace quorate::cli {

// Returns a context with the options of `tls` that does not negotiate HTTP/2. Returns null if `tls` is null.
Result<std::shared_ptr<env::TlsContext>> TlsForHttp1(const std::shared_ptr<env::TlsContext>& tls);

// Returns the server's reply, whatever its status, once its headers have arrived. The body may be incomplete; see
// HttpReply::complete. Otherwise it fails with:
// - DATA_LOSS if the server sent something other than complete HTTP headers. The message is the first line received.
// - UNAUTHENTICATED if TLS fails.
// - UNAVAILABLE if the server cannot be reached, or sends nothing in time.
Result<net::HttpReply> SendHttp(const client::Endpoint& endpoint, net::HttpRequest request, double timeout_seconds = 5,
                                std::size_t body_bytes_max = 16 << 20, net::HttpStreams streams = {});

// Returns the body of the reply to a GET of `path`, or nullopt if SendHttp fails.
std::optional<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path);

// Checks whether a TCP port accepts connections. Sends nothing. Returns FAILED_PRECONDITION if the host refuses them.
Status ProbePort(const client::Endpoint& endpoint, double timeout_seconds);

}  // namespace quorate::cli
