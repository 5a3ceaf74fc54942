#include "net/reactor.h"

#include <gmock/gmock.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace quorate::net {
namespace {

class Named final : public Flushable {
 public:
  explicit Named(std::function<void()> flush) : flush_(std::move(flush)) {}
  void FlushNow() override { flush_(); }

 private:
  std::function<void()> flush_;
};

TEST(ReactorTest, LargeWritesComeOneToATurnSoThatOthersWaitForOneAtMost) {
  boost::asio::io_context context(1);
  Reactor reactor(context);
  std::vector<std::string> order;
  const std::function<void()> small = [&] {
    order.emplace_back("small");
    if (order.size() < 6) boost::asio::post(context, small);
  };
  for (const char* name : {"a", "b", "c"}) {
    const auto bulk = std::make_shared<Named>([&order, name] { order.emplace_back(name); });
    reactor.QueueBulk(bulk);
    reactor.QueueBulk(bulk);  // once is enough
  }
  boost::asio::post(context, small);
  context.run();
  EXPECT_THAT(order, ::testing::ElementsAre("a", "small", "b", "small", "c", "small"));
}

TEST(ReactorTest, NewestHandshakeRunsFirstAndLargeWritesKeepTheirTurns) {
  boost::asio::io_context context(1);
  Reactor reactor(context);
  std::vector<std::string> order;
  const auto named = [&order](const char* name) {
    return std::make_shared<Named>([&order, name] { order.emplace_back(name); });
  };
  const auto old = named("old"), newer = named("newer"), newest = named("newest");
  reactor.QueueHandshake(named("timed out"));
  reactor.QueueHandshake(old);
  reactor.QueueBulk(named("write"));
  reactor.QueueHandshake(newer);
  reactor.QueueHandshake(named("closed"));
  reactor.QueueHandshake(newest);
  context.run();
  EXPECT_THAT(order, ::testing::ElementsAre("newest", "write", "newer", "old"));
}

TEST(ReactorTest, WhoHasMoreToWriteGoesBehindTheOthers) {
  boost::asio::io_context context(1);
  Reactor reactor(context);
  std::vector<std::string> order;
  std::shared_ptr<Named> long_one;
  long_one = std::make_shared<Named>([&] {
    order.emplace_back("long");
    if (order.size() < 3) reactor.QueueBulk(long_one);
  });
  reactor.QueueBulk(long_one);
  reactor.QueueBulk(std::make_shared<Named>([&order] { order.emplace_back("short"); }));
  context.run();
  EXPECT_THAT(order, ::testing::ElementsAre("long", "short", "long"));
  long_one.reset();
}

}  // namespace
}  // namespace quorate::net
