#include "server/consul/dns/tcp_server.h"

#include <gtest/gtest.h>

#include "env/disk_testing.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_clock.h"
#include "frontend/dns/directory_testing.h"
#include "server/routing/stream_testing.h"

namespace quorate::server::consul {
namespace {

TEST(DnsTcpServerTest, AnswerLargerThanTheSendBufferIsSentCompletely) {
  env::AsioExecutor loop;
  net::Reactor reactor(loop.context());
  env::ManualExecutor executor;
  env::PosixClock clock;
  env::Pacer pacer(executor, clock);
  frontend::dns::Settings settings;
  frontend::dns::FakeDirectory directory;
  directory.Add("web", 20);
  frontend::dns::Responder responder(settings, directory, 1);
  ScriptedStream::State client;
  client.output_capacity = 64;
  const std::string query = frontend::dns::MakeQuery("web.service.consul", frontend::dns::Type::kSrv);
  frontend::dns::Append16(query.size(), &client.input);
  client.input += query;

  DnsTcpServer tcp(reactor, responder, pacer, 1);
  tcp.Serve(std::make_unique<ScriptedStream>(client), *net::IpAddress::Parse("127.0.0.1"));
  std::string received;
  for (int turn = 0; turn < 1000; ++turn) {
    client.Notify();
    executor.RunDue();
    received += std::exchange(client.output, std::string());
  }
  ASSERT_GT(received.size(), client.output_capacity);
  EXPECT_EQ(received.size() - 2, static_cast<std::size_t>(frontend::dns::Read16(received)));
  EXPECT_NE(client.reader, nullptr) << "The connection must wait for the next query.";
}

}  // namespace
}  // namespace quorate::server::consul
