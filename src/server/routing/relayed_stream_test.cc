#include "server/routing/relayed_stream.h"

#include <gtest/gtest.h>

#include <array>

#include "env/disk_testing.h"

namespace quorate::server {
namespace {

TEST(RelayedStreamTest, ReadWithoutDataWouldBlockUntilTheOtherEndFinishes) {
  for (const RelayedStream::MessageType last : {RelayedStream::MessageType::kEnd, RelayedStream::MessageType::kClose}) {
    env::ManualExecutor executor;
    RelayedStream stream(executor, "127.0.0.1:4711", [](RelayedStream::MessageType, std::string_view) {});
    std::array<char, 8> buffer{};
    EXPECT_EQ(stream.Read(buffer).state, net::IoResult::State::kWouldBlock);

    stream.OnMessage(RelayedStream::MessageType::kData, "abc");
    stream.OnMessage(last, {});
    const net::IoResult result = stream.Read(buffer);
    EXPECT_EQ(result.state, net::IoResult::State::kOk);
    EXPECT_EQ(std::string(buffer.data(), result.bytes), "abc");
    EXPECT_EQ(stream.Read(buffer).state, net::IoResult::State::kClosed);
  }
}

}  // namespace
}  // namespace quorate::server
