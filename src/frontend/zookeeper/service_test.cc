// What cannot be brought about at will from outside; tests/zookeeper has the rest.
#include <gtest/gtest.h>

#include <string>

#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

// "0 event -101 "
std::string CodesOf(std::string_view responses) {
  std::string codes;
  for (JuteReader frames(responses); !frames.rest().empty();) {
    JuteReader in(frames.Text());
    const std::int32_t xid = in.Int();
    in.Long();
    codes += xid == kEventXid ? "event " : std::to_string(in.Int()) + " ";
  }
  return codes;
}

std::string Times(int count, const std::string& one) {
  std::string all;
  while (count-- > 0) all += one;
  return all;
}

void ExpectNothingLeft(TestPort& port) {
  port.service.CloseAll();
  port.Pass(13 * host::kSecond);
  for (const auto& [what, count] : port.service.accounts()) EXPECT_EQ(count, 0U) << what;
}

TEST(ZooKeeperServiceTest, AReadBetweenTwoWritesUnderWaySeesTheFirstOnly) {
  TestPort port;
  TestClient client(port);
  const int before = port.group.proposals;
  client.connection->Receive(Times(
      200, CreateFrame("/a") + ReadFrame(Op::kExists, "/a", true) + DeleteFrame("/a") + ReadFrame(Op::kExists, "/a")));
  EXPECT_GT(port.group.proposals - before, 50) << "reads hold no write back";
  EXPECT_EQ(CodesOf(client.Exchange({})), Times(200, "0 0 event 0 -101 "));
  ExpectNothingLeft(port);
}

TEST(ZooKeeperServiceTest, AWriteOfUnknownFateIsNeverAnswered) {
  for (const replica::Fate fate : {replica::Fate::kLeaderLost, replica::Fate::kTimedOut, replica::Fate::kOverloaded}) {
    TestPort port;
    TestClient client(port);
    port.group.fate = fate;
    EXPECT_EQ(client.Exchange(CreateFrame("/a") + ReadFrame(Op::kExists, "/")), "");
    EXPECT_TRUE(client.connection->closed());
    ExpectNothingLeft(port);
  }
}

TEST(ZooKeeperServiceTest, AClientWhoseRenewalsDoNotArriveIsSentAwayWhileItsSessionLives) {
  TestPort port;
  TestClient client(port);
  port.group.fate = replica::Fate::kTimedOut;
  EXPECT_EQ(CodesOf(client.Exchange(ReadFrame(Op::kPing, ""))), "0 ");
  port.Pass(host::kSecond);
  EXPECT_FALSE(client.connection->closed());
  port.Pass(2 * host::kSecond);
  EXPECT_TRUE(client.connection->closed());
}

TEST(ZooKeeperServiceTest, AFullQuotaRefusesWhatAddsAndTheSessionGoesOn) {
  TestPort port;
  TestClient client(port);
  const std::string large = CreateFrame("/b", std::string(host::kQuota, 'x'));
  EXPECT_EQ(CodesOf(client.Exchange(CreateFrame("/a") + large + CreateFrame("/c") + DeleteFrame("/a"))),
            "0 -125 -125 0 ");
}

TEST(ZooKeeperServiceTest, WritesBeyondTheRoomWaitAndAreWoken) {
  Options options;
  options.writing_bytes_max = 2'000;
  TestPort port(options);
  TestClient large(port);
  int woken = 0;
  const auto late = port.service.Accept("10.0.0.2:1", [&woken] { ++woken; });
  late->Receive(HelloFrame());
  port.executor.RunDue();
  large.connection->Receive(CreateFrame("/a", std::string(2'000, 'x')));
  late->Receive(CreateFrame("/b"));
  EXPECT_FALSE(late->wants_input());
  woken = 0;
  port.executor.RunDue();
  EXPECT_EQ(woken, 1);
  late->Proceed();
  port.executor.RunDue();
  EXPECT_EQ(CodesOf(large.Exchange(ReadFrame(Op::kExists, "/b"))), "0 0 ");
  ExpectNothingLeft(port);
}

TEST(ZooKeeperServiceTest, WhenMemoryIsShortWhoHoldsMostGoes) {
  Options options;
  options.buffered_bytes_max = options.watch_bytes_max = 50'000;
  TestPort port(options);
  TestClient modest(port), deaf(port), watcher(port);
  modest.Exchange(ReadFrame(Op::kExists, "/mine", true));
  deaf.Exchange(Frame([](JuteWriter& out) { out.Int(1).Int(Op::kAddWatch).Buffer("/").Int(1); }));
  for (int round = 0; round < 60; ++round) {
    const std::string path = "/" + std::string(1'000, 'p') + std::to_string(round);
    EXPECT_EQ(CodesOf(modest.Exchange(CreateFrame(path) + DeleteFrame(path))), "0 0 ");
    watcher.Exchange(ReadFrame(Op::kExists, path, true));
  }
  EXPECT_TRUE(deaf.connection->dropped());
  EXPECT_TRUE(watcher.connection->dropped());
  EXPECT_EQ(CodesOf(modest.Exchange(CreateFrame("/mine"))), "event 0 ");
  ExpectNothingLeft(port);
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
