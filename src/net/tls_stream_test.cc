// The etcd port's listener and the channel with TLS between them; what the handshake itself refuses is in
// env/posix/tls_session_test.cc.
#include "net/tls_stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <string>
#include <vector>

#include "env/posix/socket_wire.h"
#include "env/posix/tls_testing.h"
#include "net/client/grpc_client.h"
#include "net/client/recorded_call.h"
#include "net/server/test_server.h"
#include "net/tcp_stream.h"

namespace quorate::net {
namespace {

using boost::asio::ip::tcp;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// Echoes; "/t.T/Who" answers with the name in the client's certificate.
struct TlsService : GrpcService {
  struct Handler : CallHandler {
    Handler(ServerCall& c, bool w) : call(c), who(w) {}
    void OnMessage(std::string_view message) override {
      call.Send(who ? call.certificate_name() : std::string(message));
    }
    void OnHalfClose() override { call.Finish(Status::Ok()); }
    void OnDone() override {}
    ServerCall& call;
    const bool who;
  };
  std::unique_ptr<CallHandler> Open(std::string_view path, ServerCall& call) override {
    return std::make_unique<Handler>(call, path == "/t.T/Who");
  }
};

using TlsCall = RecordedCall;

class TlsStreamTest : public ::testing::Test {
 protected:
  TlsStreamTest() {
    ca_.WriteTo(folder_.File("ca.pem"));
    ca_.Issue("server", folder_.File("server.pem"), folder_.File("server.key"));
    ca_.Issue("root", folder_.File("client.pem"), folder_.File("client.key"));
  }

  std::shared_ptr<env::TlsContext> ServerTls(bool mutual) {
    env::TlsOptions options;
    options.certificate_file = folder_.File("server.pem");
    options.key_file = folder_.File("server.key");
    if (mutual) options.ca_file = folder_.File("ca.pem");
    options.client_cert_auth = mutual;
    options.http = true;
    return env::TlsContext::Open(options).value();
  }
  std::shared_ptr<env::TlsContext> ClientTls(bool shows) {
    env::TlsOptions options;
    options.ca_file = folder_.File("ca.pem");
    if (shows) {
      options.certificate_file = folder_.File("client.pem");
      options.key_file = folder_.File("client.key");
    }
    options.http = true;
    return env::TlsContext::Open(options).value();
  }

  template <class Condition>
  bool RunUntil(Condition condition) {
    const std::uint64_t limit = Reactor::NowNs() + 60'000'000'000;
    while (!condition()) {
      if (Reactor::NowNs() > limit) return false;
      context_.restart();
      context_.run_one_for(std::chrono::milliseconds(100));
    }
    return true;
  }
  bool Connect(std::uint16_t port, std::shared_ptr<env::TlsContext> tls, const std::string& host = "127.0.0.1") {
    channel_ = std::make_unique<GrpcChannel>(reactor_, ChannelOptions{},
                                             [this](ChannelState, const Status& why) { why_ = why; });
    channel_->Connect(host, port, std::move(tls));
    return RunUntil([&] { return channel_->state() != ChannelState::kConnecting; }) &&
           channel_->state() == ChannelState::kReady;
  }

  // What a server says to `bytes` until it closes.
  std::string Say(std::uint16_t port, std::string_view bytes) {
    tcp::socket socket(context_);
    socket.connect({boost::asio::ip::make_address("127.0.0.1"), port});
    boost::system::error_code error;
    boost::asio::write(socket, boost::asio::buffer(bytes.data(), bytes.size()), error);
    std::string answer;
    boost::asio::read(socket, boost::asio::dynamic_buffer(answer), error);
    return answer;
  }

  env::TestFolder folder_;
  env::TestCa ca_{"test CA"};
  TlsService service_;
  boost::asio::io_context context_{1};
  Reactor reactor_{context_};
  Status why_;
  std::unique_ptr<GrpcChannel> channel_;
};

TEST_F(TlsStreamTest, LargeMessagesPassBothWaysUnderFlowControl) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  ASSERT_TRUE(Connect(server.port(), ClientTls(false))) << why_.message();
  std::vector<TlsCall> calls(4);
  for (TlsCall& call : calls) {
    ClientCall* const stream = channel_->Start("/t.T/Echo", &call, 0);
    for (int i = 0; i < 8; ++i) stream->Send(std::string(2'000'000, static_cast<char>('a' + i)));
    stream->HalfClose();
  }
  ASSERT_TRUE(RunUntil([&] { return channel_->metrics().calls_open == 0; }));
  for (const TlsCall& call : calls) {
    ASSERT_TRUE(call.end.status.ok()) << call.end.status.message();
    ASSERT_EQ(call.messages.size(), 8u);
    for (int i = 0; i < 8; ++i) {
      EXPECT_EQ(call.messages[static_cast<std::size_t>(i)], std::string(2'000'000, static_cast<char>('a' + i)));
    }
  }
}

TEST_F(TlsStreamTest, AHandlerLearnsTheNameInTheClientsCertificate) {
  TestServer server(&service_, nullptr, {}, ServerTls(true));
  ASSERT_TRUE(Connect(server.port(), ClientTls(true))) << why_.message();
  TlsCall call;
  channel_->Unary("/t.T/Who", "?", &call, 0);
  ASSERT_TRUE(RunUntil([&] { return call.done > 0; }));
  EXPECT_EQ(call.messages, std::vector<std::string>{"root"});
}

TEST_F(TlsStreamTest, WhoShowsNoCertificateIsRefusedAndCounted) {
  TestServer server(&service_, nullptr, {}, ServerTls(true));
  EXPECT_FALSE(Connect(server.port(), ClientTls(false)));
  EXPECT_THAT(why_.message(), HasSubstr("the other end wants a certificate"));
  EXPECT_TRUE(server.Eventually([&] { return server.listener().metrics().tls_failures == 1; }));
  EXPECT_TRUE(server.Eventually([&] { return server.listener().metrics().connections_open == 0; }));
}

TEST_F(TlsStreamTest, AServerThatIsSomebodyElseIsNotTalkedTo) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  env::TestCa foreign("foreign CA");
  foreign.WriteTo(folder_.File("ca.pem"));
  EXPECT_FALSE(Connect(server.port(), ClientTls(false)));
  EXPECT_THAT(why_.message(), HasSubstr("the other end's certificate is refused"));
}

TEST_F(TlsStreamTest, AServerWithoutTlsIsNotTalkedTo) {
  TestServer server(&service_);
  EXPECT_FALSE(Connect(server.port(), ClientTls(false)));
  EXPECT_NE(why_.message(), "");
}

TEST_F(TlsStreamTest, WhoSpeaksHttpWithoutTlsIsToldSo) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  EXPECT_THAT(Say(server.port(), "GET /health HTTP/1.1\r\nHost: x\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.0 400"), HasSubstr("HTTP request to an HTTPS server")));
  EXPECT_EQ(server.metrics().tls_failures, 1u);
}

TEST_F(TlsStreamTest, AChannelWithoutTlsLearnsThatItIsWanted) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  Connect(server.port(), nullptr);
  ASSERT_TRUE(RunUntil([&] { return !why_.ok(); }));
  EXPECT_THAT(why_.message(), HasSubstr("it speaks TLS: write https://"));
}

TEST_F(TlsStreamTest, WhoIsRefusedWhileStillTalkingHearsTheAnswer) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  tcp::socket socket(context_);
  socket.connect({boost::asio::ip::make_address("127.0.0.1"), server.port()});
  env::TlsOptions options;
  options.ca_file = folder_.File("ca.pem");
  const std::shared_ptr<env::TlsContext> tls = env::TlsContext::Open(options).value();
  env::SocketWire wire(socket.native_handle());
  const std::unique_ptr<env::TlsSession> session = tls->Dial(wire, "127.0.0.1");
  ASSERT_EQ(session->Handshake().state, env::TlsSession::State::kOk);
  session->Write("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999\r\n\r\n");
  session->Write(std::string(3'000'000, 'x'));
  std::string answer(4096, '\0');
  answer.resize(session->Read(answer).bytes);
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 413 "));
}

TEST_F(TlsStreamTest, GarbageIsClosed) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  Say(server.port(), std::string(5000, '\xff'));
  Say(server.port(), std::string("\x16\x03\x01\x00\x10", 5) + std::string(5000, '\x42'));
  EXPECT_TRUE(server.Eventually([&] { return server.listener().metrics().connections_open == 0; }));
  EXPECT_EQ(server.metrics().tls_failures, 2u);
}

TEST_F(TlsStreamTest, AHandshakeThatDoesNotEndIsClosed) {
  // On a slow machine, an honest handshake can exceed the timeout too. The test then starts over with a longer one.
  ServerLimits limits;
  for (limits.header_timeout_ns = 50'000'000; limits.header_timeout_ns < 5'000'000'000; limits.header_timeout_ns *= 2) {
    TestServer server(&service_, nullptr, limits, ServerTls(false));
    Say(server.port(), "");                                      // never a byte
    Say(server.port(), std::string("\x16\x03\x01\x02\x00", 5));  // the first of a record that does not come
    EXPECT_EQ(server.metrics().tls_failures, 2u);
    EXPECT_EQ(server.metrics().connections_open, 0u);
    if (Connect(server.port(), ClientTls(false))) return;
  }
  ADD_FAILURE() << "an honest client cannot connect: " << why_.message();
}

TEST_F(TlsStreamTest, ANewCertificateIsShownToNewConnectionsAndOldOnesStay) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  ASSERT_TRUE(Connect(server.port(), ClientTls(false)));
  const auto old_channel = std::move(channel_);
  env::TestCa next("next CA");
  next.WriteTo(folder_.File("next.pem"));
  next.Issue("server", folder_.File("server.pem"), folder_.File("server.key"));
  EXPECT_FALSE(Connect(server.port(), ClientTls(false)));
  next.WriteTo(folder_.File("ca.pem"));
  EXPECT_TRUE(Connect(server.port(), ClientTls(false))) << why_.message();
  TlsCall call;
  old_channel->Unary("/t.T/Echo", "still here", &call, 0);
  ASSERT_TRUE(RunUntil([&] { return call.done > 0; }));
  EXPECT_TRUE(call.end.status.ok());
}

TEST_F(TlsStreamTest, AClientThatVanishesInTheMiddleLeavesNothingBehind) {
  TestServer server(&service_, nullptr, {}, ServerTls(false));
  ASSERT_TRUE(Connect(server.port(), ClientTls(false)));
  TlsCall call;
  ClientCall* const stream = channel_->Start("/t.T/Echo", &call, 0);
  stream->Send(std::string(2'000'000, 'x'));
  ASSERT_TRUE(RunUntil([&] { return server.metrics().calls_open == 1; }));
  channel_.reset();
  EXPECT_EQ(call.done, 1);
  EXPECT_TRUE(server.Eventually([&] { return server.listener().metrics().connections_open == 0; }));
  EXPECT_EQ(server.metrics().calls_open, 0u);
}

// Connects a TlsStream to a bare TLS client over a socket pair.
class TlsStreamPairTest : public TlsStreamTest {
 protected:
  struct Events final : StreamEvents {
    void OnReadable() override { readable = true; }
    void OnWritable() override { writable = true; }
    bool readable = false;
    bool writable = false;
  };

  void SetUp() override {
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds_.data()), 0);
    boost::asio::generic::stream_protocol::socket socket(context_);
    socket.assign(boost::asio::generic::stream_protocol(AF_UNIX, 0), fds_[1]);
    stream_ = TlsStream::Accept(reactor_, std::make_unique<TcpStream>(reactor_, std::move(socket)), *tls_);
    SSL_CTX* const client_context = SSL_CTX_new(TLS_client_method());
    client_ssl_ = SSL_new(client_context);
    SSL_CTX_free(client_context);
    client_wire_ = std::make_unique<env::SocketWire>(fds_[0]);
    client_ = std::make_unique<env::TlsSession>(client_ssl_, *client_wire_, /*accepts=*/false);
    stream_->WaitReadable(events_);
    ASSERT_TRUE(
        RunUntil([&] { return client_->Handshake().state == env::TlsSession::State::kOk && events_->readable; }));
    events_->readable = false;
  }
  void TearDown() override { ::close(fds_[0]); }

  const std::shared_ptr<env::TlsContext> tls_ = ServerTls(false);
  const std::shared_ptr<Events> events_ = std::make_shared<Events>();
  std::array<int, 2> fds_ = {-1, -1};  // The client's and the stream's.
  std::array<char, 4096> buffer_ = {};
  std::unique_ptr<TlsStream> stream_;
  std::unique_ptr<env::SocketWire> client_wire_;
  std::unique_ptr<env::TlsSession> client_;
  SSL* client_ssl_ = nullptr;  // Owned by client_.
};

TEST_F(TlsStreamPairTest, CloseNotifyThatArrivesWithDataWakesTheReader) {
  client_->Write("last");
  client_->SendEnd();  // The socket stays open.
  ASSERT_EQ(stream_->Read(buffer_).bytes, 4u);
  stream_->WaitReadable(events_);
  ASSERT_TRUE(RunUntil([&] { return events_->readable; }));
  EXPECT_EQ(stream_->Read(buffer_).state, IoResult::State::kClosed);
}

TEST_F(TlsStreamPairTest, KeyUpdateOnAFullSocketWakesBothTheReaderAndTheWriter) {
  ASSERT_EQ(SSL_key_update(client_ssl_, SSL_KEY_UPDATE_REQUESTED), 1);
  client_->Write("a");
  ASSERT_EQ(stream_->Read(buffer_).bytes, 1u);
  while (::send(fds_[1], buffer_.data(), buffer_.size(), 0) > 0) continue;
  // The write starts the reply to the key update. TLS cannot read until that reply is sent.
  ASSERT_EQ(stream_->Write("b").state, IoResult::State::kWouldBlock);
  stream_->WaitWritable(events_);
  ASSERT_EQ(stream_->Read(buffer_).state, IoResult::State::kWouldBlock);
  stream_->WaitReadable(events_);
  while (::recv(fds_[0], buffer_.data(), buffer_.size(), 0) > 0) continue;
  EXPECT_TRUE(RunUntil([&] { return events_->readable && events_->writable; }));
}

}  // namespace
}  // namespace quorate::net
