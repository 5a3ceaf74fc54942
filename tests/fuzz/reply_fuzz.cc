// Fuzzes the HTTP/1.1 response parser that health checks use. The result must not depend on how the input is split.
#include "fuzz/target.h"
#include "net/client/h1_response_parser.h"

namespace quorate::fuzz {
namespace {

constexpr std::size_t kBodyBytes = 16;

std::string ParseInChunks(std::string_view input, std::size_t chunk_bytes) {
  net::H1ResponseParser parser(false, kBodyBytes);
  for (std::size_t at = 0; at < input.size(); at += chunk_bytes) {
    if (!parser.Parse(input.substr(at, chunk_bytes)).ok()) return "refused";
  }
  parser.OnEof();
  const net::HttpReply& reply = parser.reply();
  CHECK(reply.body.size() <= kBodyBytes);
  for (const auto& [name, value] : reply.headers) CHECK((name + value).find_first_of("\r\n") == std::string::npos);
  return reply.status_text + (reply.complete ? " whole " : " cut ") + reply.body;
}

}  // namespace

std::vector<std::string> Seeds() {
  return {"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nwell",
          "HTTP/1.0 503\nServer: a\n b\n\nuntil the connection ends",
          "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 429 Slow\r\nTransfer-Encoding: chunked\r\n\r\n2;x\r\nab\r\n0\r\nA: "
          "b\r\n\r\n"};
}

void Run(std::string_view input) {
  CHECK(ParseInChunks(input, 1) == ParseInChunks(input, input.size()));
}

}  // namespace quorate::fuzz
