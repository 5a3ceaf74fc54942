#include "server/spaces/doors/pipe.h"

#include <gtest/gtest.h>

#include <array>

#include "env/disk_testing.h"

namespace quorate::server::spaces {
namespace {

TEST(PipeTest, ReadWithoutDataWouldBlockUntilTheOtherEndFinishes) {
  for (const Pipe::Word last : {Pipe::Word::kEnd, Pipe::Word::kClose}) {
    env::ManualExecutor executor;
    Pipe stream(executor, "127.0.0.1:4711", [](Pipe::Word, std::string_view) {});
    std::array<char, 8> buffer{};
    EXPECT_EQ(stream.Read(buffer).state, net::IoResult::State::kWouldBlock);

    stream.Hear(Pipe::Word::kData, "abc");
    stream.Hear(last, {});
    const net::IoResult result = stream.Read(buffer);
    EXPECT_EQ(result.state, net::IoResult::State::kOk);
    EXPECT_EQ(std::string(buffer.data(), result.bytes), "abc");
    EXPECT_EQ(stream.Read(buffer).state, net::IoResult::State::kClosed);
  }
}

}  // namespace
}  // namespace quorate::server::spaces
