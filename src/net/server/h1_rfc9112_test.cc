// Tests the HTTP/1.1 server against the rules of RFC 9112, one table row per case. Each row is followed by another
// request on the same connection, which is answered only if the server found the end of the row's request correctly.
//
// If QUORATE_GO_SERVER holds the address of a Go server, such as an etcd at "127.0.0.1:2379", the same rows are also
// sent there. tests/compat/http1_test.py sets it.
#include <gtest/gtest.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "env/posix/host_port.h"
#include "net/server/h1_parser.h"
#include "net/server/test_server.h"

namespace quorate::net {
namespace {

using boost::asio::ip::tcp;

const std::string kGet = "GET /version HTTP/1.1\r\nHost: a\r\n";
const std::string kPost = "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\n";
const std::string kHttp10Post = "POST /v3/kv/range HTTP/1.0\r\n";
const std::string kChunked = "Transfer-Encoding: chunked\r\n";
const std::string kBody = R"({"key":"YQ=="})";
const std::string kLength = "Content-Length: 14\r\n";
const std::string kChunk = "e\r\n" + kBody + "\r\n";
const std::string kChunks = kChunk + "0\r\n\r\n";
const std::string kFinalRequest = kGet + "Connection: close\r\n\r\n";

struct Row {
  std::string_view section;
  std::string bytes;
  std::string_view statuses;          // Includes the status of the follow-up request.
  std::string_view go_statuses = {};  // Set where Go's server differs. "-" skips the row for Go.
};

std::vector<Row> MessageRows() {
  return {
      {"2.1", kGet + "\r\n", "200 200"},
      {"2.2 an empty line before the request", "\r\n" + kGet + "\r\n", "200 200", "400"},
      {"2.2 bare line feeds", "GET /version HTTP/1.1\nHost: a\n\n", "200 200"},
      {"2.2 a bare CR", kGet + "X: a\rb\r\n\r\n", "400"},
      {"2.2 a blank before the first header", "GET /version HTTP/1.1\r\n Host: a\r\n\r\n", "400"},
      {"2.3 a later minor version", "GET /version HTTP/1.2\r\nHost: a\r\n\r\n", "200 200"},
      {"2.3 another major version", "GET /version HTTP/2.0\r\nHost: a\r\n\r\n", "505"},
      {"2.3", "GET /version HTTP/0.9\r\nHost: a\r\n\r\n", "505"},
      {"2.3", "GET /version HTTP/1.10\r\nHost: a\r\n\r\n", "400"},
      {"2.3", "GET /version http/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3 two blanks", "GET  /version HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3", "GET /version  HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3", "GET /version HTTP/1.1 \r\nHost: a\r\n\r\n", "400"},
      {"3 a tab", "GET\t/version HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3 no version", "GET /version\r\nHost: a\r\n\r\n", "400"},
      {"3 a target over all bounds", "GET /" + std::string(20'000, 'a') + " HTTP/1.1\r\nHost: a\r\n\r\n", "414",
       "404 200"},
      {"3.1 a method is a token", "G@T /version HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3.2 no Host", "GET /version HTTP/1.1\r\n\r\n", "400"},
      {"3.2", "CONNECT a:80 HTTP/1.1\r\n\r\n", "400", "404 200"},
      {"3.2 an empty one", "GET /version HTTP/1.1\r\nHost:\r\n\r\n", "200 200"},
      {"3.2 two", kGet + "Host: b\r\n\r\n", "400"},
      {"3.2 the same twice", kGet + "Host: a\r\n\r\n", "400"},
      {"3.2 HTTP/1.0 with two", "GET /version HTTP/1.0\r\nHost: a\r\nHost: b\r\n\r\n", "400"},
      {"3.2 HTTP/1.0 with none", "GET /version HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "200 200"},
      {"3.2 none that can be", "GET /version HTTP/1.1\r\nHost: a b\r\n\r\n", "400"},
      {"3.2", "GET /version HTTP/1.1\r\nHost: a/b\r\n\r\n", "400"},
      {"3.2", "GET /version HTTP/1.1\r\nHost: [::1]:2379\r\n\r\n", "200 200"},
      {"3.2.1 no slash", "GET version HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3.2.1 half a byte's number", "GET /version%a HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3.2.1 a control character", "GET /version\x01 HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"3.2.1 anything in a query", "GET /version?%zz HTTP/1.1\r\nHost: a\r\n\r\n", "200 200"},
      {"3.2.2 a whole URI", "GET http://b/version HTTP/1.1\r\nHost: a\r\n\r\n", "200 200"},
      {"3.2.2", "GET http://b/version HTTP/1.1\r\n\r\n", "400"},
      {"3.2.2 without a host", "GET http:///version HTTP/1.1\r\nHost: a\r\n\r\n", "400", "200 200"},
      {"3.2.4", "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n", "200 200"},
      {"3.2.4 of no other method", "GET * HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
      {"5.1 a blank before the colon", "GET /version HTTP/1.1\r\nHost : a\r\n\r\n", "400"},
      {"5.1", kPost + "Content-Length : 14\r\n\r\n" + kBody, "400"},
      {"5 no colon", kGet + "X\r\n\r\n", "400"},
      {"5 no name", kGet + ": x\r\n\r\n", "400", "200 200"},
      {"5 no token", kGet + "X(: x\r\n\r\n", "400"},
      {"5 a control character", kGet + "X: a\x01\r\n\r\n", "400"},
      {"5 a byte above ASCII", kGet + "X: \xe4\r\n\r\n", "200 200"},
      {"5.2 a folded line", kGet + "X: a\r\n b\r\n\r\n", "200 200"},
      {"5.2", kPost + "Transfer-Encoding:\r\n chunked\r\n\r\n" + kChunks, "200 200"},
      {"5 headers over all bounds", kGet + "X: " + std::string(1'200'000, 'a') + "\r\n\r\n", "431", "-"},
  };
}

std::vector<Row> BodyRows() {
  return {
      {"6.1", kPost + kChunked + "\r\n" + kChunks, "200 200"},
      {"6.1 in any case", kPost + "Transfer-Encoding: Chunked\r\n\r\n" + kChunks, "200 200"},
      {"6.1 unknown codings", kPost + "Transfer-Encoding: gzip, chunked\r\n\r\n" + kChunks, "501"},
      {"6.1", kPost + "Transfer-Encoding: gzip\r\n" + kChunked + "\r\n" + kChunks, "501"},
      {"6.1 of HTTP/1.0", kHttp10Post + kChunked + "Connection: keep-alive\r\n\r\n" + kChunks, "400"},
      {"6.1", kHttp10Post + kChunked + kLength + "Connection: keep-alive\r\n\r\n" + kBody, "400", "200 200"},
      {"6.1 and a length: the last request", kPost + kChunked + "Content-Length: 3\r\n\r\n" + kChunks, "200",
       "200 200"},
      {"6.1", kPost + "Content-Length: 3\r\n" + kChunked + "\r\n" + kChunks, "200", "200 200"},
      {"6.3 chunked is not the last", kPost + "Transfer-Encoding: gzip\r\n\r\n" + kGet + "\r\n", "400", "501"},
      {"6.3", kPost + "Transfer-Encoding: gzip\r\nContent-Length: 0\r\n\r\n", "400", "501"},
      {"6.3", kPost + "Transfer-Encoding: chunked, gzip\r\n\r\n" + kChunks, "400", "501"},
      {"6.3", kPost + "Transfer-Encoding: identity\r\n" + kLength + "\r\n" + kBody, "400", "501"},
      {"6.3", kPost + "Transfer-Encoding:\r\n" + kLength + "\r\n" + kBody, "400", "501"},
      {"6.3", kPost + "Transfer-Encoding: xchunked\r\n\r\n" + kChunks, "400", "501"},
      {"6.3",
       kPost +
           "Transfer-Encoding: \x0b"
           "chunked\r\n\r\n" +
           kChunks,
       "400", "501"},
      {"7 chunked twice", kPost + kChunked + kChunked + "\r\n" + kChunks, "400", "501"},
      {"7 no parameters", kPost + "Transfer-Encoding: chunked;a=b\r\n\r\n" + kChunks, "400", "501"},
      {"6.2", kPost + kLength + "\r\n" + kBody, "200 200"},
      {"6.2 of any method",
       kGet + "Content-Length: " + std::to_string(kFinalRequest.size()) + "\r\n\r\n" + kFinalRequest, "200 200"},
      {"6.3 the same twice", kPost + kLength + kLength + "\r\n" + kBody, "200 200"},
      {"6.3 two lengths", kPost + kLength + "Content-Length: 0\r\n\r\n" + kBody, "400"},
      {"6.3", kPost + "Content-Length: 14, 14\r\n\r\n" + kBody, "400"},
      {"6.3 no number", kPost + "Content-Length: +14\r\n\r\n" + kBody, "400"},
      {"6.3", kPost + "Content-Length: -1\r\n\r\n" + kBody, "400"},
      {"6.3", kPost + "Content-Length: 0xe\r\n\r\n" + kBody, "400"},
      {"6.3", kPost + "Content-Length: 1 4\r\n\r\n" + kBody, "400"},
      {"6.3 no value", kPost + "Content-Length:\r\n\r\n" + kBody, "400", "-"},
      {"6.3 2^64 + 14", kPost + "Content-Length: 18446744073709551630\r\n\r\n" + kBody, "400"},
      {"6.3 more than is taken", kPost + "Content-Length: 100000000\r\n\r\n", "413", "-"},
      {"7.1 zeros before the size", kPost + kChunked + "\r\n000" + kChunk + "00\r\n\r\n", "200 200"},
      {"7.1 no size", kPost + kChunked + "\r\n\r\n" + kBody + "\r\n0\r\n\r\n", "400"},
      {"7.1", kPost + kChunked + "\r\n0x" + kChunks, "400"},
      {"7.1", kPost + kChunked + "\r\n+" + kChunks, "400"},
      {"7.1", kPost + kChunked + "\r\n " + kChunks, "400"},
      {"7.1 2^64 + 14", kPost + kChunked + "\r\n1000000000000000" + kChunks, "400"},
      {"7.1 more than is taken", kPost + kChunked + "\r\nffffffffffffffff\r\n" + kBody, "413", "-"},
      {"7.1 bare line feeds", kPost + kChunked + "\r\ne\n" + kBody + "\r\n0\r\n\r\n", "400", "200 200"},
      {"7.1", kPost + kChunked + "\r\ne\r\n" + kBody + "\n0\r\n\r\n", "400", "200"},
      {"7.1 more data than the size", kPost + kChunked + "\r\nd\r\n" + kBody + "\r\n0\r\n\r\n", "400"},
      {"7.1.1 extensions", kPost + kChunked + "\r\ne;a=b;c=\"d\"\r\n" + kBody + "\r\n0;x\r\n\r\n", "200 200"},
      {"7.1.1", kPost + kChunked + "\r\ne ; a = b\r\n" + kBody + "\r\n0\r\n\r\n", "200 200", "400"},
      {"7.1.1 over all bounds", kPost + kChunked + "\r\ne;" + std::string(20'000, 'a') + "\r\n" + kBody, "400", "-"},
      {"7.1.2 trailers", kPost + kChunked + "\r\n" + kChunk + "0\r\nContent-Length: 5\r\nX: y\r\n\r\n", "200 200"},
      {"7.1.2", kPost + kChunked + "\r\n" + kChunk + "0\r\nX y\r\n\r\n", "400", "200"},
      {"9.6 who is still talking hears the answer",
       kPost + "Content-Length: 3000000\r\n\r\n" + std::string(3'000'000, 'x'), "413", "-"},
      {"9.3", kGet + "Connection: x, Close\r\n\r\n", "200"},
      {"9.3", "GET /version HTTP/1.0\r\n\r\n", "200"},
      {"RFC 9110, 10.1.1", kPost + "Expect: 100-Continue\r\n" + kLength + "\r\n" + kBody, "200 200", "100 200 200"},
      {"RFC 9110, 10.1.1 without a body", kGet + "Expect: 100-continue\r\n\r\n", "200 200"},
      {"RFC 9110, 10.1.1", kPost + "Expect: more\r\n" + kLength + "\r\n" + kBody, "417"},
  };
}

std::vector<Row> Rows() {
  std::vector<Row> rows = MessageRows();
  for (Row& row : BodyRows()) rows.push_back(std::move(row));
  return rows;
}

// Sends `first`, if any, and waits for its response to begin. Then sends `bytes`, and returns the status codes of all
// responses until the server closes the connection.
std::string SendAndCollectStatuses(const env::HostPort& server, const std::string& first, const std::string& bytes) {
  boost::asio::io_context context;
  tcp::socket socket(context);
  socket.connect({boost::asio::ip::make_address(server.host), server.port});
  const timeval minute{60, 0};
  ::setsockopt(socket.native_handle(), SOL_SOCKET, SO_RCVTIMEO, &minute, sizeof minute);
  boost::system::error_code ignored;  // The server may close the connection before it has read everything.
  std::string response;
  if (!first.empty()) {
    boost::asio::write(socket, boost::asio::buffer(first));
    response.resize(1);
    boost::asio::read(socket, boost::asio::buffer(response));
  }
  boost::asio::write(socket, boost::asio::buffer(bytes), ignored);
  boost::asio::read(socket, boost::asio::dynamic_buffer(response), ignored);
  std::string statuses;
  constexpr std::string_view kBegin = "HTTP/1.";
  for (std::size_t at = 0; (at = response.find(kBegin, at)) != std::string::npos; at += kBegin.size()) {
    statuses += (statuses.empty() ? "" : " ") + response.substr(at + kBegin.size() + 2, 3);
  }
  return statuses;
}

struct AcceptAllService : HttpService {
  void Handle(const HttpRequest& request, std::function<void(HttpResponse)> done) override {
    static_cast<void>(request);
    done({.body = "{}"});
  }
};

TEST(Rfc9112Test, EachRuleYieldsExpectedStatus) {
  AcceptAllService service;
  ServerLimits limits;
  limits.http1_body_bytes = 10'000;
  TestServer server(nullptr, &service, limits);
  for (const Row& row : Rows()) {
    EXPECT_EQ(SendAndCollectStatuses({"127.0.0.1", server.port()}, "", row.bytes + kFinalRequest), row.statuses)
        << row.section << "\n"
        << row.bytes.substr(0, 300);
  }
}

TEST(Rfc9112Test, GoServerYieldsExpectedStatuses) {
  const char* const address = std::getenv("QUORATE_GO_SERVER");
  if (address == nullptr) GTEST_SKIP() << "QUORATE_GO_SERVER names none";
  const Result<env::HostPort> server = env::ParseHostPort(address);
  ASSERT_TRUE(server.ok()) << server.status().message();
  for (const Row& row : Rows()) {
    if (row.go_statuses == "-") continue;
    const std::string_view expected = row.go_statuses.empty() ? row.statuses : row.go_statuses;
    // Send a valid request first. etcd picks HTTP/1.1 or gRPC from the first request line, and ignores a connection
    // that is neither.
    EXPECT_EQ(SendAndCollectStatuses(*server, kGet + "\r\n", row.bytes + kFinalRequest), "200 " + std::string(expected))
        << row.section << "\n"
        << row.bytes.substr(0, 300);
  }
}

// Feeds `bytes` to the parser in pieces of `chunk_size`, and describes the parsed requests.
std::string ParseInChunks(const std::string& bytes, std::size_t chunk_size) {
  std::string parsed;
  std::string input;
  auto parser = std::make_unique<H1Parser>(16'384, 10'000);
  for (std::size_t at = 0; at < bytes.size(); at += chunk_size) {
    input += bytes.substr(at, chunk_size);
    for (std::size_t consumed = 1; consumed > 0;) {
      consumed = parser->Parse(input);
      input.erase(0, consumed);
      if (parser->refusal()) return parsed + std::to_string(parser->refusal()->status);
      if (!parser->complete()) continue;
      const HttpRequest& request = parser->request();
      parsed += request.method + " " + request.target + " [" + request.body + "]";
      for (const auto& [name, value] : request.headers) parsed.append(" ").append(name).append("=").append(value);
      parsed += "\n";
      parser = std::make_unique<H1Parser>(16'384, 10'000);
    }
  }
  return parsed;
}

TEST(H1ParserTest, ResultDoesNotDependOnInputChunkSize) {
  for (const Row& row : Rows()) {
    if (row.bytes.size() > 100'000) continue;
    const std::string expected = ParseInChunks(row.bytes + kFinalRequest, std::string::npos / 2);
    for (const std::size_t chunk_size : {1, 2, 3, 7})
      EXPECT_EQ(ParseInChunks(row.bytes + kFinalRequest, chunk_size), expected) << row.section;
  }
}

TEST(H1ParserTest, ExtractsMethodTargetHeadersAndBody) {
  constexpr std::size_t kAll = 100'000;
  EXPECT_EQ(ParseInChunks(kPost + kChunked + "\r\n3\r\nabc\r\n2\r\nde\r\n0\r\nX: trailer\r\n\r\n", kAll),
            "POST /v3/kv/range [abcde] host=a transfer-encoding=chunked\n")
      << "trailers are no headers";
  EXPECT_EQ(ParseInChunks(kGet + "X:  a b\t\r\n\t c \r\nY:\r\n\r\n", kAll), "GET /version [] host=a x=a b c y=\n");
  EXPECT_EQ(ParseInChunks("GET http://me@b:80?x HTTP/1.1\r\nHost: a\r\n\r\n", kAll), "GET /?x [] host=b:80\n")
      << "the target's host counts";
}

}  // namespace
}  // namespace quorate::net
