// HTTP/1.1: a whole connection from its first byte on, which may become a websocket. The first byte: how much arrives
// at a time. Then the same bytes as a request's body, which is one request whatever it says.
#include <sstream>
#include <string>
#include <vector>

#include "fuzz/connection.h"
#include "fuzz/http_service.h"
#include "net/http/websocket_testing.h"
#include "net/server/h1_server_session.h"

namespace quorate::fuzz {
std::vector<std::string> Seeds() {
  const std::string get = "GET /health HTTP/1.1\r\nHost: a\r\n\r\n";
  const std::string post = "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}";
  const std::string upgrade =
      "GET /v3/watch HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
      "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
  const std::string line = net::MaskedFrame(net::WebSocketFrame::kText, "{}");
  return {"\x7f" + upgrade + line + net::MaskedFrame(net::WebSocketFrame::kPing, "p") + line,
          "\x0f" + upgrade + line + net::MaskedFrame(net::WebSocketFrame::kText, "q") + line,
          "\x7f" + upgrade + net::MaskedFrame(1, "{", false) + net::MaskedFrame(net::WebSocketFrame::kClose, ""),
          "\x7f" + get + get,
          "\x05" + post,
          "\x7f" + post + get,
          "\x7fPOST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n0\r\nA: b\r\n\r\n",
          "\x7fPOST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n{}",
          "\x7fPOST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip\r\n\r\n" + get,
          "\x7fHEAD / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"};
}

struct Bodies final : net::HttpService {
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    all.push_back(request.body);
    done({.status = 200});
  }
  std::vector<std::string> all;
};

void CheckBody(const std::string& body, std::size_t piece) {
  std::ostringstream chunks;
  for (std::size_t at = 0; at < body.size(); at += piece) {
    const std::string part = body.substr(at, piece);
    chunks << std::hex << part.size() << "\r\n" << part << "\r\n";
  }
  const std::string length = "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n";
  const std::string chunked = "Transfer-Encoding: chunked\r\n\r\n";
  for (const std::string& rest : {length + body, chunked + chunks.str() + "0\r\n\r\n"}) {
    const std::string request = "POST / HTTP/1.1\r\nHost: a\r\n" + rest;
    Bodies service;
    Connection(nullptr, &service).Serve<net::H1ServerSession>(request, piece, 8 * piece);
    CHECK(service.all.size() == 1 && service.all[0] == body) << service.all.size() << " requests out of one";
  }
}

void Run(std::string_view input) {
  if (input.empty()) return;
  const std::size_t piece = static_cast<unsigned char>(input[0]) + 1u;
  input.remove_prefix(1);
  HttpEcho service;
  Connection(nullptr, &service).Serve<net::H1ServerSession>(input, piece, 8 * piece);
  CHECK(service.open == 0) << service.open;
  constexpr std::size_t kBodyBytes = 1000;  // what the connection takes
  CheckBody(std::string(input.substr(0, kBodyBytes)), piece);
}

}  // namespace quorate::fuzz
