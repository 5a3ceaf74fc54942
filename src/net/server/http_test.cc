// HTTP/1.1 answers that are made in pieces: their form, what waits for a slow client, and clients that go away.
#include <gtest/gtest.h>

#include <boost/asio/connect.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "net/server/test_server.h"

namespace quorate::net {
namespace {

using boost::asio::ip::tcp;

// "/pieces" answers with two pieces, "/wait" when Answer is called, "/flood" for ever as there is room, "/shared" with
// one body for all clients, "/plain" at once without a handler.
struct Pieces : HttpService {
  struct Handler : HttpHandler {
    Handler(Pieces& s, HttpExchange& e, std::string t) : service(s), exchange(e), target(std::move(t)) {}
    void OnWritable() override {
      ++service.writable;
      Flood();
    }
    void OnDone() override {
      ++service.done;
      service.waiting = nullptr;
    }
    void Flood() {
      while (target == "/flood" && exchange.queued_bytes() <= kCallQueueCapBytes) {
        exchange.Write(std::string(100'000, 'x'));
        service.most_queued = std::max(service.most_queued, exchange.queued_bytes());
      }
    }
    Pieces& service;
    HttpExchange& exchange;
    const std::string target;
  };
  std::unique_ptr<HttpHandler> OpenHttp(HttpRequest& request, HttpExchange& exchange) override {
    if (request.target == "/plain") return nullptr;
    auto handler = std::make_unique<Handler>(*this, exchange, request.target);
    if (request.target == "/shared") {
      exchange.RespondWithShared({.content_type = ""}, shared);
    } else if (request.target == "/wait") {
      waiting = &exchange;
    } else {
      exchange.Begin({.content_type = "text/plain", .headers = {{"X-Body", request.body}}});
      if (const std::string* header = FindHeader(request.headers, "x-said")) exchange.Write(*header);
      exchange.Write("one ");
      exchange.Write("");
      exchange.Write("two");
      if (request.target == "/flood") {
        handler->Flood();
      } else {
        exchange.End();
      }
    }
    return handler;
  }
  void Handle(const HttpRequest& request, std::function<void(HttpResponse)> answer) override {
    plain = std::move(answer);
    static_cast<void>(request);
  }
  std::shared_ptr<const SharedBody> shared;
  HttpExchange* waiting = nullptr;
  std::function<void(HttpResponse)> plain;
  int done = 0;
  int writable = 0;
  std::size_t most_queued = 0;
};

class Client {
 public:
  explicit Client(std::uint16_t port) : socket_(context_) {
    socket_.connect({boost::asio::ip::make_address("127.0.0.1"), port});
  }
  void Write(std::string_view bytes) { boost::asio::write(socket_, boost::asio::buffer(bytes)); }
  std::string Read(std::size_t count) {
    std::string bytes(count, '\0');
    boost::system::error_code error;
    bytes.resize(boost::asio::read(socket_, boost::asio::buffer(bytes), error));
    return bytes;
  }
  std::string ReadAll() {
    std::string bytes;
    boost::system::error_code error;
    boost::asio::read(socket_, boost::asio::dynamic_buffer(bytes), error);
    return bytes;
  }
  void HalfClose() { socket_.shutdown(tcp::socket::shutdown_send); }
  void Close() { socket_.close(); }

 private:
  boost::asio::io_context context_;
  tcp::socket socket_;
};

class HttpTest : public testing::Test {
 protected:
  Pieces pieces_;
  TestServer server_{nullptr, &pieces_};
};

TEST_F(HttpTest, ClientsThatDoNotReadASharedBodyHoldItOnceAndDelayNoOtherClient) {
  std::string body;
  for (int i = 0; body.size() < 24 << 20; ++i) body += std::to_string(i);
  server_.Run([&] { pieces_.shared = std::make_shared<SharedBody>(body); });
  const std::string head = "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n";

  std::list<Client> frozen;
  for (int i = 0; i < 16; ++i) {
    frozen.emplace_back(server_.port()).Write("GET /shared HTTP/1.1\r\nHost: h\r\n\r\n");
    ASSERT_EQ(frozen.back().Read(head.size()), head);
  }
  EXPECT_EQ(server_.metrics().output_bytes, body.size());

  Client reader(server_.port());
  reader.Write("HEAD /shared HTTP/1.1\r\nHost: h\r\n\r\nGET /shared HTTP/1.1\r\nHost: h\r\n\r\n");
  EXPECT_TRUE(reader.Read(2 * head.size() + body.size()) == head + head + body);
  EXPECT_TRUE(frozen.front().Read(body.size()) == body);
  frozen.clear();
  EXPECT_TRUE(server_.Eventually([this] { return server_.listener().metrics().output_bytes == 0; }));
}

TEST_F(HttpTest, PiecesGoOutAsChunksAndTheConnectionLivesOn) {
  Client client(server_.port());
  const std::string expected =
      "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nX-Body: abc\r\nTransfer-Encoding: chunked\r\n\r\n"
      "4\r\none \r\n3\r\ntwo\r\n0\r\n\r\n";
  for (int i = 0; i < 3; ++i) {
    client.Write("POST /pieces HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc");
    EXPECT_EQ(client.Read(expected.size()), expected);
  }
  EXPECT_TRUE(server_.Eventually([&] { return pieces_.done == 3; }));
  EXPECT_EQ(server_.metrics().output_bytes, 0u);
}

TEST_F(HttpTest, HeadersReachTheServiceInLowerCase) {
  Client client(server_.port());
  client.Write("POST /pieces HTTP/1.1\r\nHost: a\r\nX-Said: hello\r\nConnection: close\r\n\r\n");
  EXPECT_NE(client.ReadAll().find("\r\n5\r\nhello\r\n"), std::string::npos);
}

TEST_F(HttpTest, Http10GetsPiecesWithoutChunksUntilTheEnd) {
  Client client(server_.port());
  client.Write("POST /pieces HTTP/1.0\r\n\r\n");
  const std::string answer = client.ReadAll();
  EXPECT_TRUE(answer.ends_with("\r\n\r\none two")) << answer;
  EXPECT_EQ(answer.find("chunked"), std::string::npos);
}

TEST_F(HttpTest, AHeadRequestGetsNoBody) {
  Client client(server_.port());
  client.Write("HEAD /pieces HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  EXPECT_TRUE(client.ReadAll().ends_with("\r\n\r\n"));
}

TEST_F(HttpTest, AClientThatGoesAwayEndsTheExchange) {
  for (const bool half : {false, true}) {
    const int before = server_.Run([&] { return pieces_.done; });
    Client client(server_.port());
    client.Write("POST /wait HTTP/1.1\r\nHost: a\r\n\r\n");
    ASSERT_TRUE(server_.Eventually([&] { return pieces_.waiting != nullptr; }));
    half ? client.HalfClose() : client.Close();
    EXPECT_TRUE(server_.Eventually([&] { return pieces_.done == before + 1; }));
  }
}

TEST_F(HttpTest, AnAnswerThatNobodyCancelsReachesAClientThatSaidAllItHadToSay) {
  Client client(server_.port());
  client.Write("GET /plain HTTP/1.1\r\nHost: a\r\n\r\n");
  ASSERT_TRUE(server_.Eventually([&] { return pieces_.plain != nullptr; }));
  client.HalfClose();
  server_.Run([&] { pieces_.plain({.body = "late"}); });
  EXPECT_TRUE(client.ReadAll().ends_with("\r\n\r\nlate"));
}

TEST_F(HttpTest, AClientThatReadsNothingHoldsNoMoreThanTheCap) {
  {
    Client client(server_.port());
    client.Write("POST /flood HTTP/1.1\r\nHost: a\r\n\r\n");
    ASSERT_TRUE(server_.Eventually([&] { return pieces_.most_queued > kCallQueueCapBytes; }));
    EXPECT_LT(client.Read(10'000'000).size(), 10'000'001u);
    EXPECT_GT(server_.Run([&] { return pieces_.writable; }), 10);
    EXPECT_LT(server_.Run([&] { return pieces_.most_queued; }), kCallQueueCapBytes + 200'000);
    EXPECT_LT(server_.metrics().output_bytes, kCallQueueCapBytes + 200'000);
  }
  EXPECT_TRUE(server_.Eventually([&] { return pieces_.done == 1; }));
  EXPECT_EQ(server_.metrics().output_bytes, 0u);
}

TEST_F(HttpTest, WhatAFullSocketHasNotTakenCountsAsHeld) {
  Client client(server_.port());
  client.Write("POST /flood HTTP/1.1\r\nHost: a\r\n\r\n");
  const auto unsent = [&] { return server_.listener().metrics().bytes.unsent; };
  EXPECT_TRUE(server_.Eventually([&] { return unsent() > 0; }));
  client.Close();
  EXPECT_TRUE(server_.Eventually([&] { return unsent() == 0; }));
}

TEST_F(HttpTest, ALargeBodyThatIsAskedAboutIsAskedFor) {
  Client client(server_.port());
  client.Write(
      "POST /pieces HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nExpect: 100-continue\r\nConnection: close\r\n\r\n");
  const std::string go_on = "HTTP/1.1 100 Continue\r\n\r\n";
  EXPECT_EQ(client.Read(go_on.size()), go_on);
  client.Write("abc");
  EXPECT_NE(client.ReadAll().find("X-Body: abc"), std::string::npos);
}

TEST_F(HttpTest, AnAnswerWithoutRoomIsMadeWhenThereIs) {
  ServerLimits limits;
  limits.total_output_bytes = 1000;
  Pieces pieces;
  TestServer server(nullptr, &pieces, limits);
  Client client(server.port());
  client.Write("POST /wait HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  ASSERT_TRUE(server.Eventually([&] { return pieces.waiting != nullptr; }));
  HttpExchange* const exchange = server.Run([&] { return std::exchange(pieces.waiting, nullptr); });
  // Room that is reserved stays taken, however much this kernel's sockets take, and when.
  Client other(server.port());
  other.Write("POST /wait HTTP/1.1\r\nHost: a\r\n\r\n");
  ASSERT_TRUE(server.Eventually([&] { return pieces.waiting != nullptr; }));
  bool made = false;
  server.Run([&] {
    pieces.waiting->Reserve(1001);
    exchange->WhenRoom(AnswerSize::kLarge, [exchange, &made] {
      made = true;
      exchange->Respond({.body = "now"});
    });
  });
  EXPECT_FALSE(server.Run([&] { return made; }));
  other.Close();
  EXPECT_TRUE(client.ReadAll().ends_with("\r\n\r\nnow"));
}

TEST_F(HttpTest, ARequestThatIsAnsweredWhileItWaitsForCapacityIsNotStarted) {
  ServerLimits limits;
  limits.total_output_bytes = 1000;
  Pieces pieces;
  TestServer server(nullptr, &pieces, limits);
  Client client(server.port()), other(server.port());
  client.Write("POST /wait HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  ASSERT_TRUE(server.Eventually([&] { return pieces.waiting != nullptr; }));
  HttpExchange* const exchange = server.Run([&] { return std::exchange(pieces.waiting, nullptr); });
  other.Write("POST /wait HTTP/1.1\r\nHost: a\r\n\r\n");
  ASSERT_TRUE(server.Eventually([&] { return pieces.waiting != nullptr; }));
  bool started = false, other_started = false;
  server.Run([&] {
    pieces.waiting->Reserve(1001);
    exchange->WhenRoom(AnswerSize::kLarge, [&started] { started = true; });
    exchange->Respond({.body = "too late"});
    pieces.waiting->WhenRoom(AnswerSize::kLarge, [&other_started] { other_started = true; });  // Ends its reservation.
    EXPECT_TRUE(other_started);
  });
  EXPECT_TRUE(client.ReadAll().ends_with("\r\n\r\ntoo late"));
  EXPECT_FALSE(server.Run([&] { return started; }));
}

}  // namespace
}  // namespace quorate::net
