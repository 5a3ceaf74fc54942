#include "server/zookeeper/socket.h"

#include <gtest/gtest.h>

#include <array>
#include <boost/asio/io_context.hpp>

#include "env/posix/tls_testing.h"
#include "frontend/zookeeper/port_testing.h"
#include "server/routing/stream_testing.h"

namespace quorate::server::zookeeper {
namespace {

// Connects an in-memory client to a socket that accepts both TLS and plaintext.
class OptionalTlsSocketTest : public ::testing::Test {
 protected:
  struct IgnoredEvents final : net::StreamEvents {
    void OnReadable() override {}
    void OnWritable() override {}
  };

  void SetUp() override {
    env::TlsOptions options;
    options.certificate_file = folder_.File("server.crt");
    options.key_file = folder_.File("server.key");
    env::TestCa("ca").Issue("server", options.certificate_file, options.key_file);
    const auto tls = env::TlsContext::Open(options);
    ASSERT_TRUE(tls.ok()) << tls.status().message();
    tls_ = *tls;
    const auto socket = std::make_shared<Socket>(reactor_, std::make_unique<ScriptedStream>(server_end_), closing_);
    socket->OfferTls(tls_);
    socket->Serve(port_.service);
    socket_ = socket;
  }
  void TearDown() override {
    server_end_.input_ended = true;
    Deliver();
  }

  // Moves bytes in both directions, for more turns than any exchange in these tests needs.
  void Deliver() {
    for (int turn = 0; turn < 200; ++turn) {
      server_end_.input += std::exchange(client_end_.output, std::string());
      client_end_.input += std::exchange(server_end_.output, std::string());
      server_end_.Notify();
      client_end_.Notify();
      port_.executor.RunDue();
      context_.restart();
      context_.poll();
    }
  }

  void ExpectSessionOpens(net::Stream& client) {
    const std::string request = frontend::zookeeper::ConnectFrame();
    ASSERT_EQ(client.Write(request).bytes, request.size());
    Deliver();
    std::array<char, 256> response{};
    EXPECT_GT(client.Read(response).bytes, 0U);
    ASSERT_EQ(port_.service.connections().size(), 1U);
    EXPECT_NE(port_.service.connections().begin()->second->session().value, 0U);
  }

  env::TestFolder folder_;
  std::shared_ptr<env::TlsContext> tls_;
  boost::asio::io_context context_{1};
  net::Reactor reactor_{context_};
  ScriptedStream::State server_end_, client_end_;
  std::weak_ptr<Socket> socket_;
  Socket::ClosingStreams closing_;
  frontend::zookeeper::TestPort port_;
};

TEST_F(OptionalTlsSocketTest, PlaintextClientGetsASession) {
  ScriptedStream client(client_end_);
  ExpectSessionOpens(client);
}

TEST_F(OptionalTlsSocketTest, ClosedConnectionIsNotDrainedUntilItsOutputIsDelivered) {
  ScriptedStream client(client_end_);
  ASSERT_NO_FATAL_FAILURE(ExpectSessionOpens(client));
  server_end_.can_end_writes = server_end_.has_undelivered_bytes = true;

  port_.service.connections().begin()->second->Close();
  EXPECT_FALSE(Socket::AllDrained(port_.service, closing_)) << "before the flush that ends the stream";
  Deliver();
  EXPECT_FALSE(Socket::AllDrained(port_.service, closing_));

  server_end_.has_undelivered_bytes = false;
  EXPECT_TRUE(Socket::AllDrained(port_.service, closing_));
  EXPECT_FALSE(server_end_.closed);
}

TEST_F(OptionalTlsSocketTest, TlsClientGetsASession) {
  env::TlsOptions options;
  options.skip_verify = true;
  const auto tls = env::TlsContext::Open(options);
  ASSERT_TRUE(tls.ok()) << tls.status().message();
  const auto client = net::TlsStream::Dial(reactor_, std::make_unique<ScriptedStream>(client_end_), **tls, "localhost");
  client->WaitWritable(std::make_shared<IgnoredEvents>());
  Deliver();
  EXPECT_FALSE(client->handshaking());
  EXPECT_EQ(client->failure(), "");
  ExpectSessionOpens(*client);
  client->Close();
}

TEST_F(OptionalTlsSocketTest, TlsClientWithoutARequiredCertificateGetsNoSession) {
  socket_.lock()->RequireCertificateOfDefault();
  env::TlsOptions options;
  options.skip_verify = true;
  const auto tls = env::TlsContext::Open(options);
  ASSERT_TRUE(tls.ok()) << tls.status().message();
  const auto client = net::TlsStream::Dial(reactor_, std::make_unique<ScriptedStream>(client_end_), **tls, "localhost");
  client->WaitWritable(std::make_shared<IgnoredEvents>());
  Deliver();

  const std::string request = frontend::zookeeper::ConnectFrame();
  ASSERT_EQ(client->Write(request).bytes, request.size());
  Deliver();

  std::array<char, 256> response{};
  EXPECT_EQ(client->Read(response).bytes, 0U);
  EXPECT_TRUE(port_.service.connections().empty());
  client->Close();
}

}  // namespace
}  // namespace quorate::server::zookeeper
