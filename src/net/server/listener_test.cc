// The port itself: when it takes connections.
#include "net/server/listener.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

namespace quorate::net {
namespace {

using boost::asio::ip::tcp;

// A member that is still starting took its clients' writes, refused them, and they were not repeated elsewhere.
TEST(ListenerTest, WhoConnectsToABoundPortIsServedOnceItAccepts) {
  boost::asio::io_context context;
  Reactor reactor(context);
  Listener listener(reactor, {}, nullptr, nullptr);
  const Result<std::uint16_t> port = listener.Bind("127.0.0.1", 0);
  ASSERT_TRUE(port.ok());

  boost::asio::io_context client_context;
  tcp::socket client(client_context);
  client.connect({boost::asio::ip::address_v4::loopback(), *port});
  context.poll();
  EXPECT_EQ(listener.metrics().connections_accepted, 0u);

  listener.Accept();
  context.restart();
  while (listener.metrics().connections_accepted == 0) ASSERT_EQ(context.run_one(), 1u);
}

TEST(WhereaboutsTest, AConnectionFollowsCallsThatAgreeAndComesBack) {
  Whereabouts whereabouts;
  const auto goal_after = [&](std::initializer_list<std::uint16_t> calls, std::size_t here) {
    for (const std::uint16_t preferred : calls) whereabouts.Note(preferred);
    return whereabouts.Goal(here);
  };
  EXPECT_EQ(goal_after({2, 3, 2, 2, 0, 3, 3}, 1), std::nullopt);
  EXPECT_EQ(goal_after({3}, 1), 3u);
  EXPECT_EQ(goal_after({0, 0, 2}, 3), 3u);
  EXPECT_EQ(goal_after({2, 2}, 3), 2u);
  EXPECT_EQ(goal_after({0, 0, 0}, 2), 1u);
  EXPECT_EQ(goal_after({}, 1), std::nullopt);
}

class SocketFileTest : public testing::Test {
 protected:
  SocketFileTest() { std::filesystem::remove(path_); }
  ~SocketFileTest() override { std::filesystem::remove(path_); }
  std::unique_ptr<Listener> MakeListener() {
    return std::make_unique<Listener>(reactor_, ServerLimits{}, nullptr, nullptr);
  }

  const std::string path_ = testing::TempDir() + "quorate-" + std::to_string(getpid()) + ".sock";
  const std::string host_ = "unix://" + path_;
  boost::asio::io_context context_;
  Reactor reactor_{context_};
};

TEST_F(SocketFileTest, IsThereAsLongAsItsListener) {
  const auto listener = MakeListener();
  ASSERT_TRUE(listener->Listen(host_, 0).ok());
  boost::asio::local::stream_protocol::socket client(context_);
  client.connect(path_);
  while (listener->metrics().connections_accepted == 0) ASSERT_EQ(context_.run_one(), 1u);
  listener->Close();
  EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(SocketFileTest, OfADeadServerIsReplacedAndOfALivingOneRefused) {
  { boost::asio::local::stream_protocol::acceptor dead(context_, path_); }
  ASSERT_TRUE(std::filesystem::exists(path_));
  const auto listener = MakeListener();
  ASSERT_TRUE(listener->Bind(host_, 0).ok());
  const auto second = MakeListener();
  EXPECT_EQ(second->Bind(host_, 0).status().message(),
            "cannot listen on " + host_ + ": a running server listens there");
  EXPECT_TRUE(std::filesystem::exists(path_)) << "the second must not take the first's away";
}

TEST_F(SocketFileTest, AnotherFileIsLeftAlone) {
  std::ofstream(path_) << "notes";
  EXPECT_EQ(MakeListener()->Bind(host_, 0).status().message(),
            "cannot listen on " + host_ + ": there is a file that is no socket");
  EXPECT_EQ(std::filesystem::file_size(path_), 5u);
}

}  // namespace
}  // namespace quorate::net
