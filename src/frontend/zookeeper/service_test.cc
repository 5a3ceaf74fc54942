// Tests of situations that are hard to produce from outside the process. tests/zookeeper covers the rest.
#include <gtest/gtest.h>

#include <string>

#include "base/time_units.h"
#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

// Summarizes response frames by their codes, for example "0 event -101 ".
std::string ResponseCodes(std::string_view responses) {
  std::string codes;
  for (JuteReader frames(responses); !frames.rest().empty();) {
    JuteReader in(frames.String());
    const std::int32_t xid = in.Int();
    in.Long();
    codes += xid == kEventXid ? "event " : std::to_string(in.Int()) + " ";
  }
  return codes;
}

std::string Repeat(int count, const std::string& text) {
  std::string repeated;
  while (count-- > 0) repeated += text;
  return repeated;
}

void ExpectNoLeaks(TestPort& port) {
  port.service.CloseAll();
  port.AdvanceTime(13 * kSecond);
  for (const auto& [name, count] : port.service.accounts()) EXPECT_EQ(count, 0U) << name;
}

TEST(ZooKeeperServiceTest, ReadBetweenTwoInFlightWritesSeesOnlyTheFirst) {
  TestPort port;
  TestClient client(port);
  const int before = port.group.proposals;
  client.connection->Receive(Repeat(
      200, CreateFrame("/a") + ReadFrame(Op::kExists, "/a", true) + DeleteFrame("/a") + ReadFrame(Op::kExists, "/a")));
  EXPECT_GT(port.group.proposals - before, 50) << "reads hold no write back";
  EXPECT_EQ(ResponseCodes(client.Exchange({})), Repeat(200, "0 0 event 0 -101 "));
  ExpectNoLeaks(port);
}

TEST(ZooKeeperServiceTest, WriteWithUnknownOutcomeClosesConnectionWithoutReply) {
  for (const replica::Fate fate : {replica::Fate::kLeaderLost, replica::Fate::kTimedOut, replica::Fate::kOverloaded}) {
    TestPort port;
    TestClient client(port);
    port.group.fate = fate;
    EXPECT_EQ(client.Exchange(CreateFrame("/a") + ReadFrame(Op::kExists, "/")), "");
    EXPECT_TRUE(client.connection->closed());
    ExpectNoLeaks(port);
  }
}

TEST(ZooKeeperServiceTest, FailedRenewalsCloseConnectionBeforeSessionExpires) {
  TestPort port;
  TestClient client(port);
  port.group.fate = replica::Fate::kTimedOut;
  EXPECT_EQ(ResponseCodes(client.Exchange(ReadFrame(Op::kPing, ""))), "0 ");
  port.AdvanceTime(2'900 * kMillisecond);
  EXPECT_FALSE(client.connection->closed());
  port.AdvanceTime(200 * kMillisecond);
  EXPECT_TRUE(client.connection->closed());
}

TEST(ZooKeeperServiceTest, ConnectionClosesBeforeSessionExpiresHoweverLateTheClientPings) {
  for (std::uint64_t silence_ms = 0; silence_ms < 6'000; silence_ms += 100) {
    TestPort port;
    TestClient client(port);
    port.group.fate = replica::Fate::kTimedOut;
    port.AdvanceTime(silence_ms * kMillisecond);
    client.Exchange(ReadFrame(Op::kPing, ""));
    port.AdvanceTime((5'900 - silence_ms) * kMillisecond);
    EXPECT_TRUE(client.connection->closed()) << silence_ms;
    ExpectNoLeaks(port);
  }
}

TEST(ZooKeeperServiceTest, ClientThatPingsLateStaysConnectedIfRenewalsCommit) {
  TestPort port;
  TestClient client(port);
  for (int pings = 0; pings < 5; ++pings) {
    port.AdvanceTime(5 * kSecond);
    EXPECT_EQ(ResponseCodes(client.Exchange(ReadFrame(Op::kPing, ""))), "0 ");
  }
}

TEST(ZooKeeperServiceTest, MemberThatWasPausedPastTheDeadlineAnswersNothing) {
  TestPort port;
  TestClient client(port);
  port.clock.now_ns += 6 * kSecond;  // No timer runs meanwhile.
  client.connection->Receive(ReadFrame(Op::kExists, "/"));
  EXPECT_EQ(client.connection->output(), "");
  EXPECT_TRUE(client.connection->closed());
}

TEST(ZooKeeperServiceTest, FullQuotaRejectsCreatesButAllowsDeletes) {
  TestPort port;
  TestClient client(port);
  const std::string large = CreateFrame("/b", std::string(host::kQuota, 'x'));
  EXPECT_EQ(ResponseCodes(client.Exchange(CreateFrame("/a") + large + CreateFrame("/c") + DeleteFrame("/a"))),
            "0 -125 -125 0 ");
}

TEST(ZooKeeperServiceTest, WritesOverInFlightLimitWaitAndResume) {
  Options options;
  options.inflight_write_bytes_max = 2'000;
  TestPort port(options);
  TestClient large(port);
  int wake_count = 0;
  const auto late = port.service.Accept("10.0.0.2:1", [&wake_count] { ++wake_count; });
  late->Receive(ConnectFrame());
  port.executor.RunDue();
  large.connection->Receive(CreateFrame("/a", std::string(2'000, 'x')));
  late->Receive(CreateFrame("/b"));
  EXPECT_FALSE(late->wants_input());
  wake_count = 0;
  port.executor.RunDue();
  EXPECT_EQ(wake_count, 1);
  late->ProcessPendingInput();
  port.executor.RunDue();
  EXPECT_EQ(ResponseCodes(large.Exchange(ReadFrame(Op::kExists, "/b"))), "0 0 ");
  ExpectNoLeaks(port);
}

TEST(ZooKeeperServiceTest, MemoryPressureDropsConnectionsThatUseTheMost) {
  Options options;
  options.buffered_bytes_max = options.watch_bytes_max = 50'000;
  TestPort port(options);
  TestClient light_client(port), stalled_client(port), watcher(port);
  light_client.Exchange(ReadFrame(Op::kExists, "/mine", true));
  stalled_client.Exchange(Frame([](JuteWriter& out) { out.Int(1).Int(Op::kAddWatch).Buffer("/").Int(1); }));
  for (int round = 0; round < 60; ++round) {
    const std::string path = "/" + std::string(1'000, 'p') + std::to_string(round);
    EXPECT_EQ(ResponseCodes(light_client.Exchange(CreateFrame(path) + DeleteFrame(path))), "0 0 ");
    watcher.Exchange(ReadFrame(Op::kExists, path, true));
  }
  EXPECT_TRUE(stalled_client.connection->dropped());
  EXPECT_TRUE(watcher.connection->dropped());
  EXPECT_EQ(ResponseCodes(light_client.Exchange(CreateFrame("/mine"))), "event 0 ");
  ExpectNoLeaks(port);
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
