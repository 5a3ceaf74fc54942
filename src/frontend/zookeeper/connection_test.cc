#include "frontend/zookeeper/connection.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/time_units.h"
#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

// Returns the fields of a connect request that precede the read-only flag.
std::string HandshakeFields(std::int32_t timeout_ms, std::int64_t session = 0, std::string_view password = "") {
  return JuteBytes(0, Revision{0}, timeout_ms, session, password);
}

TEST(ZooKeeperConnectionTest, ConnectResponseHasTheReadOnlyFlagOnlyIfTheRequestHasIt) {
  for (const std::string& flag : {std::string(), JuteBytes(false)}) {
    TestPort port;
    TestClient owner(port, ""), stranger(port, ""), resumed(port, "");
    const std::string granted = owner.Exchange(JuteBytes(HandshakeFields(5'000) + flag));
    ASSERT_FALSE(owner.connection->closed());
    const auto session = static_cast<std::int64_t>(owner.connection->session().value);
    const std::string password = granted.substr(granted.size() - flag.size() - kPasswordBytes, kPasswordBytes);
    EXPECT_EQ(granted, JuteBytes(JuteBytes(0, 5'000, session, password) + flag));

    const std::string zeros(kPasswordBytes, '\0');
    EXPECT_EQ(stranger.Exchange(JuteBytes(HandshakeFields(5'000, session, zeros) + flag)),
              JuteBytes(JuteBytes(0, 0, std::int64_t{0}, zeros) + flag))
        << "clients recognize an expired session by a timeout of zero";
    EXPECT_TRUE(stranger.connection->closed());
    EXPECT_EQ(resumed.Exchange(JuteBytes(HandshakeFields(5'000, session, password) + flag)), granted);
    EXPECT_EQ(port.service.traffic().sessions_resumed, 1U);
  }
}

TEST(ZooKeeperConnectionTest, BusySessionIsRenewedEightTimesPerTimeoutAndAtLeastOncePerSecond) {
  for (const auto& [timeout_ms, renewals] : {std::pair(4'000, 12), std::pair(40'000, 6)}) {
    TestPort port;
    TestClient client(port, JuteBytes(HandshakeFields(timeout_ms)));
    for (int ms = -2'000; ms < 6'000; ms += 50) {
      if (ms == 0) port.group.proposals = 0;
      client.Exchange(RequestFrame(Op::kPing));
      port.AdvanceTime(50 * kMillisecond);
    }
    EXPECT_EQ(port.group.proposals, renewals) << timeout_ms;
  }
}

TEST(ZooKeeperConnectionTest, ConnectionClosesWhenDataAndChildWatchesTogetherExceedTheLimit) {
  Options options;
  options.watches_max = 2;
  TestPort port(options);
  TestClient client(port);
  client.Exchange(Repeat(2, ReadFrame(Op::kGetData, "/", true) + ReadFrame(Op::kGetChildren, "/", true)));
  EXPECT_FALSE(client.connection->closed());
  client.Exchange(ReadFrame(Op::kExists, "/third", true));
  EXPECT_TRUE(client.connection->closed());
  EXPECT_EQ(port.service.watches().data.size() + port.service.watches().children.size(), 0U);
}

TEST(ZooKeeperConnectionTest, StaleReadWaitsForBarrierAndFailedBarrierClosesConnection) {
  Options options;
  options.max_staleness_ns = kMillisecond;
  Hooks hooks;
  bool fresh = true;
  hooks.is_fresh = [&fresh](std::uint64_t bound_ns) { return fresh && bound_ns == kMillisecond; };
  for (const Op op : {Op::kExists, Op::kGetData, Op::kGetChildren, Op::kGetAcl, Op::kGetAllChildrenNumber}) {
    SCOPED_TRACE(static_cast<int>(op));
    TestPort port(options, hooks);
    TestClient client(port);
    const std::string read = ReadFrame(op, "/");
    fresh = true;
    EXPECT_EQ(ResponseCodes(client.Exchange(read)), "0 ");
    fresh = false;
    EXPECT_EQ(client.Exchange(read), "");
    EXPECT_EQ(ResponseCodes(client.Exchange({})), "0 ");
    port.group.fate = replica::Fate::kTimedOut;
    port.AdvanceTime(100 * kMillisecond);
    EXPECT_EQ(ResponseCodes(client.Exchange(RequestFrame(Op::kPing) + read)), "0 ") << "a ping needs no barrier";
    EXPECT_TRUE(client.connection->closed());
  }
}

TEST(ZooKeeperConnectionTest, FullOutputStopsInputAndEachDelayedRequestIsAnsweredAndCountedOnce) {
  TestPort port;
  TestClient client(port);
  // A response to exists has 88 bytes, so the output reaches 256 KiB among the reads that are queued behind the write.
  const std::string requests =
      Repeat(2'950, ReadFrame(Op::kExists, "/")) + CreateFrame("/a") + Repeat(100, ReadFrame(Op::kExists, "/a"));
  client.connection->Receive(requests);
  port.executor.RunDue();
  EXPECT_FALSE(client.connection->wants_input());
  EXPECT_EQ(client.connection->output().size() / 88, (256U << 10) / 88 + 1);
  EXPECT_EQ(ResponseCodes(client.Exchange({})), Repeat(3'051, "0 "));
  EXPECT_TRUE(client.connection->wants_input());
  const ConnectionStats& own = client.connection->traffic();
  const PortStats& all = port.service.traffic();
  EXPECT_EQ(std::tuple(own.received, own.sent, all.received, all.sent), std::tuple(3'052U, 3'052U, 3'052U, 3'052U));
  EXPECT_EQ(std::tuple(all.read_ns.count, all.write_ns.count), std::tuple(3'050U, 1U));
  EXPECT_EQ(all.bytes_received, ConnectFrame().size() + requests.size());
}

TEST(ZooKeeperConnectionTest, DrainingConnectionClosesOnlyAfterItsLastResponse) {
  for (const std::string& request : {CreateFrame("/a"), RequestFrame(Op::kSync, "/")}) {
    TestPort port;
    TestClient client(port);
    client.connection->CloseIfDrained();
    client.connection->Receive(request);
    client.connection->Drain();
    client.connection->CloseIfDrained();
    EXPECT_FALSE(client.connection->wants_input());
    EXPECT_EQ(ResponseCodes(client.Exchange({})), "0 ");
    client.connection->CloseIfDrained();
    EXPECT_TRUE(client.connection->closed());
  }
}

TEST(ZooKeeperConnectionTest, ConnectionWithoutHandshakeIsDroppedAfterTenSeconds) {
  TestPort port;
  const TestClient silent(port, ""), attached(port, JuteBytes(HandshakeFields(40'000)));
  port.AdvanceTime(10 * kSecond);
  EXPECT_FALSE(silent.connection->closed());
  port.AdvanceTime(2 * kSecond);
  EXPECT_TRUE(silent.connection->dropped());
  EXPECT_FALSE(attached.connection->closed());
}

TEST(ZooKeeperConnectionTest, BoundedReadWaitsForBarrierIfNoHookReportsFreshness) {
  Options options;
  options.max_staleness_ns = kMillisecond;
  TestPort port(options);
  TestClient client(port);
  EXPECT_EQ(client.Exchange(ReadFrame(Op::kExists, "/")), "");
  EXPECT_EQ(ResponseCodes(client.Exchange({})), "0 ");
}

TEST(ZooKeeperConnectionTest, UnknownFourLetterWordGetsNoAnswerAndIsLogged) {
  Hooks hooks;
  hooks.handle_four_letter_word = [](std::string_view word) {
    return word == "ruok" ? std::optional<std::string>("imok") : std::nullopt;
  };
  TestPort port({}, hooks);
  for (const auto& [word, answer] : {std::pair("ruok", "imok"), std::pair("what", "")}) {
    TestClient client(port, "");
    testing::internal::CaptureStderr();
    const std::string output = client.Exchange(word), log = testing::internal::GetCapturedStderr();
    EXPECT_EQ(output, answer);
    EXPECT_EQ(log.find("invalid ZooKeeper packet") != std::string::npos, output.empty()) << log;
    EXPECT_TRUE(client.connection->closed());
  }
}

TEST(ZooKeeperConnectionTest, RequestThatIsNotPipelinedIsAnsweredAfterTheWritesBeforeIt) {
  for (const std::string& request : {RequestFrame(Op::kAuth, 0, "digest", "user:password"),
                                     RequestFrame(Op::kSync, "/"), RequestFrame(Op::kCloseSession)}) {
    TestPort port;
    EXPECT_EQ(ResponseCodes(TestClient(port).Exchange(Repeat(2, CreateFrame("/a")) + request)), "0 -110 0 ");
  }
}

TEST(ZooKeeperConnectionTest, ClientThatSlowlyReadsAFullOutputOutlivesItsSessionTimeout) {
  TestPort port;
  TestClient client(port);
  client.connection->Receive(Repeat(4'000, ReadFrame(Op::kExists, "/")));
  for (int second = 0; second < 15; ++second) {
    port.AdvanceTime(kSecond);
    client.connection->OnSent(1);
  }
  EXPECT_FALSE(client.connection->closed());
  port.AdvanceTime(7 * kSecond);
  EXPECT_TRUE(client.connection->closed()) << "the client has stopped reading";
}

TEST(ZooKeeperConnectionTest, IncompleteRequestCountsTowardTheMemoryLimit) {
  Options options;
  options.buffered_bytes_max = 50'000;
  TestPort port(options);
  TestClient small(port), large(port);
  const std::string request = CreateFrame("/a", std::string(70'000, 'x'));
  small.Exchange(request.substr(0, 10'000));
  large.Exchange(request.substr(0, 45'000));
  EXPECT_FALSE(small.connection->closed());
  EXPECT_TRUE(large.connection->dropped());
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
