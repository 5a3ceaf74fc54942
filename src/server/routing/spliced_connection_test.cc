#include "server/routing/spliced_connection.h"

#include <gtest/gtest.h>

#include "env/posix/asio_executor.h"
#include "server/routing/stream_testing.h"

namespace quorate::server {
namespace {

TEST(SplicedConnectionTest, ClientIsServedAfterASuccessfulHandshakeAndClosedAfterAFailedOne) {
  env::AsioExecutor loop;
  net::Reactor reactor(loop.context());
  for (const bool failed : {false, true}) {
    SCOPED_TRACE(failed);
    ScriptedStream::State client;
    if (failed) client.failure = "unknown certificate authority";
    bool served = false, done = false;
    const auto connection = std::make_shared<SplicedConnection>(reactor, std::make_unique<ScriptedStream>(client),
                                                                [&](const auto&) { done = true; });
    connection->AwaitHandshake([&](const auto&) { served = true; });
    EXPECT_EQ(served, !failed);
    EXPECT_EQ(client.closed, failed);
    EXPECT_EQ(done, failed);
    if (connection->open()) connection->Close();
  }
}

}  // namespace
}  // namespace quorate::server
