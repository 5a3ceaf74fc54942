// Websockets: their frames byte by byte, then a connection that becomes one.
#include "net/http/websocket.h"

#include <gtest/gtest.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "net/http/websocket_testing.h"
#include "net/server/test_server.h"

namespace quorate::net {
namespace {

constexpr std::size_t kMax = 1000;

// What a reader finds in `input` when it comes in pieces of so many bytes; pings in angle brackets.
struct Found {
  std::vector<std::string> messages;
  std::optional<WebSocketEnd> end;
};
Found ReadIn(const std::string& input, std::size_t piece) {
  WebSocketReader reader(kMax);
  Found found;
  std::string buffer;
  for (std::size_t at = 0; at < input.size(); at += piece) {
    buffer += input.substr(at, piece);
    std::size_t used = 0;
    while (const auto message = reader.Next(buffer, &used)) {
      found.messages.push_back(message->ping ? "<" + message->payload + ">" : message->payload);
    }
    buffer.erase(0, used);
  }
  found.end = reader.end();
  return found;
}

TEST(WebSocketTest, TheHandshakeIsThatOfTheStandard) {
  HttpRequest request{"GET", "/", "", {{"connection", "keep-alive, Upgrade"}, {"upgrade", "WebSocket"}}};
  EXPECT_TRUE(AsksForWebSocket(request));
  EXPECT_EQ(ShakeHands(request).status, 400) << "no key, no version";
  request.headers.emplace_back("sec-websocket-version", "13");
  request.headers.emplace_back("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==");  // RFC 6455, section 1.3
  const HttpResponse answer = ShakeHands(request);
  EXPECT_EQ(answer.status, 101);
  EXPECT_EQ(*FindHeader(answer.headers, "Sec-WebSocket-Accept"), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
  request.method = "POST";
  EXPECT_EQ(ShakeHands(request).status, 405);
  request.headers.erase(request.headers.begin());
  EXPECT_FALSE(AsksForWebSocket(request));
}

TEST(WebSocketTest, FramesAreThoseOfTheStandard) {
  EXPECT_EQ(FrameHead(WebSocketFrame::kText, 5) + "Hello", "\x81\x05Hello");  // section 5.7
  EXPECT_EQ(FrameHead(WebSocketFrame::kBinary, 256), std::string("\x82\x7e\x01\x00", 4));
  EXPECT_EQ(FrameHead(WebSocketFrame::kBinary, 65536), std::string("\x82\x7f\0\0\0\0\0\x01\0\0", 10));
  EXPECT_EQ(CloseFrame({1001, "bye"}),
            "\x88\x05\x03\xe9"
            "bye");
  EXPECT_EQ(ReadIn("\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58", 100).messages, std::vector<std::string>{"Hello"});
}

TEST(WebSocketTest, FragmentsAreJoinedAndPingsStandBetweenThem) {
  const std::string input = MaskedFrame(1, "a", false) + MaskedFrame(WebSocketFrame::kPing, "p") +
                            MaskedFrame(0, "", false) + MaskedFrame(WebSocketFrame::kPong, "x") + MaskedFrame(0, "b") +
                            MaskedFrame(2, "") + MaskedFrame(1, std::string(300, 'z')) +
                            MaskedFrame(WebSocketFrame::kClose,
                                        "\x03\xe8"
                                        "bye") +
                            MaskedFrame(1, "late");
  for (const std::size_t piece : {1ul, 2ul, 7ul, 10'000ul}) {
    const Found found = ReadIn(input, piece);
    EXPECT_EQ(found.messages, (std::vector<std::string>{"<p>", "ab", "", std::string(300, 'z')})) << piece;
    ASSERT_TRUE(found.end.has_value());
    EXPECT_EQ(found.end->code, 1000);
  }
}

TEST(WebSocketTest, WhatNoClientMaySendEndsIt) {
  const std::string head_of_a_long_one = MaskedFrame(1, std::string(kMax + 1, 'x')).substr(0, 8);
  const std::pair<std::string, int> cases[] = {
      {"\x81\x05Hello", 1002},                                   // not masked
      {MaskedFrame(0, "x"), 1002},                               // goes on with nothing
      {MaskedFrame(1, "x", false) + MaskedFrame(1, "y"), 1002},  // begins before the end
      {MaskedFrame(3, "x"), 1002},                               // unknown
      {"\xc1\x80"
       "mask",
       1002},                                                                    // compressed
      {MaskedFrame(9, "x", false), 1002},                                        // a ping in fragments
      {MaskedFrame(9, std::string(126, 'x')), 1002},                             // a long one
      {MaskedFrame(8, "x"), 1002},                                               // half a code
      {MaskedFrame(8, "\x03\xed"), 1002},                                        // 1005 is never sent
      {head_of_a_long_one, 1009},                                                // before it has come
      {std::string("\x81\xff\xff\xff\xff\xff\xff\xff\xff\xff mask", 15), 1009},  // 2^64 - 1 bytes
      {MaskedFrame(1, std::string(kMax, 'x'), false) + MaskedFrame(0, "x"), 1009},
  };
  for (const auto& [input, code] : cases) {
    for (const std::size_t piece : {1ul, 10'000ul}) {
      const Found found = ReadIn(input + MaskedFrame(1, "late"), piece);
      EXPECT_TRUE(found.messages.empty());
      ASSERT_TRUE(found.end.has_value()) << input;
      EXPECT_EQ(found.end->code, code) << found.end->why;
    }
  }
  EXPECT_EQ(ReadIn(MaskedFrame(8, ""), 1).end->code, 0) << "a client need not say why it closes";
}

// Answers each line with itself; "bye" ends the answer.
struct SocketEcho : HttpService {
  struct Handler : HttpHandler {
    Handler(SocketEcho& s, HttpExchange& e) : service(s), exchange(e) {}
    void OnBody(std::string_view line) override {
      ++service.lines;
      if (line == "bye\n") return exchange.End();
      exchange.Write(std::string(line));
    }
    void OnDone() override { ++service.done; }
    SocketEcho& service;
    HttpExchange& exchange;
  };
  std::unique_ptr<HttpHandler> OpenHttp(HttpRequest& request, HttpExchange& exchange) override {
    if (!request.goes_on) return nullptr;
    EXPECT_EQ(request.method, "POST");
    exchange.Begin({});
    return std::make_unique<Handler>(*this, exchange);
  }
  void Handle(const HttpRequest&, std::function<void(HttpResponse)> answer) override { answer({.body = "plain"}); }
  std::optional<HttpHeaders> AcceptWebSocket(const HttpRequest& request) override {
    if (request.target != "/ws") return std::nullopt;
    return HttpHeaders{{"X-More", "yes"}};
  }
  int lines = 0;
  int done = 0;
};

class WebSocketConnectionTest : public testing::Test {
 protected:
  WebSocketConnectionTest() { client_.connect({boost::asio::ip::address_v4::loopback(), server_.port()}); }

  void Write(const std::string& bytes) { boost::asio::write(client_, boost::asio::buffer(bytes)); }
  void Open(const std::string& target, const std::string& behind = "") { ASSERT_TRUE(TryToOpen(target, behind)); }
  // False if the server has closed.
  bool TryToOpen(const std::string& target, const std::string& behind) {
    const std::string request =
        "GET " + target +
        " HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n" +
        behind;
    boost::system::error_code error;
    boost::asio::write(client_, boost::asio::buffer(request), error);
    char first = 0;
    return !error &&
           client_.receive(boost::asio::buffer(&first, 1), boost::asio::socket_base::message_peek, error) == 1;
  }
  void Expect(const std::string& bytes) {
    std::string got(bytes.size(), '\0');
    boost::system::error_code error;
    got.resize(boost::asio::read(client_, boost::asio::buffer(got), error));
    EXPECT_EQ(got, bytes);
  }
  void ExpectEnd() {
    char byte = 0;
    boost::system::error_code error;
    boost::asio::read(client_, boost::asio::buffer(&byte, 1), error);
    EXPECT_EQ(error, boost::asio::error::eof);
  }
  static std::string Text(const std::string& text) { return FrameHead(WebSocketFrame::kText, text.size()) + text; }

  const std::string hello_ =
      "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
      "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\nX-More: yes\r\n\r\n";
  SocketEcho echo_;
  TestServer server_{nullptr, &echo_};
  boost::asio::io_context context_;
  boost::asio::ip::tcp::socket client_{context_};
};

TEST_F(WebSocketConnectionTest, MessagesAreLinesAndPiecesAreMessages) {
  Open("/ws", MaskedFrame(1, "early"));
  Expect(hello_ + Text("early"));
  Write(MaskedFrame(1, "one") + MaskedFrame(WebSocketFrame::kPing, "p"));
  Expect(Text("one") + FrameHead(WebSocketFrame::kPong, 1) + "p");
  const std::string large(200'000, 'x');
  Write(MaskedFrame(2, large));
  Expect(Text(large));
  Write(MaskedFrame(WebSocketFrame::kClose, "\x03\xe9"));
  Expect(CloseFrame({1001}));
  ExpectEnd();
  EXPECT_TRUE(server_.Eventually([this] { return echo_.done == 1 && server_.listener().metrics().output_bytes == 0; }));
}

TEST_F(WebSocketConnectionTest, TheAnswersEndClosesAndTheClientsLastWordsAreHeardOut) {
  Open("/ws", MaskedFrame(1, "bye"));
  Expect(hello_ + CloseFrame({}));
  Write(MaskedFrame(1, "still"));
  Write(MaskedFrame(WebSocketFrame::kClose, "\x03\xe8"));
  ExpectEnd();
  EXPECT_TRUE(server_.Eventually([this] { return echo_.done == 1; }));
  EXPECT_EQ(server_.Run([this] { return echo_.lines; }), 1);
}

TEST_F(WebSocketConnectionTest, AClientThatVanishesEndsTheRequest) {
  Open("/ws");
  Expect(hello_);
  client_.close();
  EXPECT_TRUE(server_.Eventually([this] { return echo_.done == 1; }));
}

TEST_F(WebSocketConnectionTest, AFaultIsAnsweredAndCounted) {
  Open("/ws");
  Expect(hello_);
  Write("\x81\x05Hello");
  Expect(CloseFrame({1002, "a client must mask its frames"}));
  ExpectEnd();
  EXPECT_EQ(server_.metrics().protocol_errors, 1u);
}

TEST_F(WebSocketConnectionTest, WhoTakesNoAnswersIsNotReadFrom) {
  Open("/ws");
  Expect(hello_);
  const std::string ping = MaskedFrame(WebSocketFrame::kPing, std::string(125, 'p'));
  std::string pings;
  while (pings.size() < 1'000'000) pings += ping;
  client_.non_blocking(true);
  boost::system::error_code error;
  std::size_t sent = 0;
  for (int full = 0; full < 20 && sent < 200'000'000;) {  // until the sockets of both sides are full for a while
    const std::size_t n = client_.write_some(boost::asio::buffer(pings), error);
    sent += n;
    if (n > 0) continue;
    ++full;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  EXPECT_LT(sent, 200'000'000u);
  EXPECT_LT(server_.metrics().output_bytes, 1'000'000u);
}

TEST_F(WebSocketConnectionTest, WhoBeginsAMessageMustGoOn) {
  ServerLimits limits;
  limits.http1_idle_timeout_ns = 100'000'000;
  SocketEcho echo;
  TestServer server(nullptr, &echo, limits);
  do {  // on a busy machine the request may come too late
    client_.close();
    client_.connect({boost::asio::ip::address_v4::loopback(), server.port()});
  } while (!TryToOpen("/ws", MaskedFrame(1, "x")));
  Expect(hello_ + Text("x"));
  std::this_thread::sleep_for(std::chrono::milliseconds(300));  // it may be silent for as long as it likes
  Write(MaskedFrame(1, "y"));
  Expect(Text("y"));
  Write(MaskedFrame(1, "z", false));
  ExpectEnd();
  EXPECT_TRUE(server.Eventually([&echo] { return echo.done == 1; }));
}

TEST_F(WebSocketConnectionTest, ElsewhereItIsARequestLikeAnyOther) {
  Open("/other");
  Expect("HTTP/1.1 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 5\r\n\r\nplain");
}

}  // namespace
}  // namespace quorate::net
