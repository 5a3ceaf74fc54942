#include "frontend/zookeeper/connection.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "frontend/zookeeper/port_testing.h"
#include "frontend/zookeeper/reads.h"

namespace quorate::frontend::zookeeper {
namespace {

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

TEST(ZooKeeperConnectionTest, FragmentedRequestAtTheSizeLimitIsServedAndALongerOneClosesTheConnection) {
  const std::string request = CreateFrame("/a");
  Options options;
  options.request_bytes_max = request.size() - kLengthBytes;
  TestPort port(options);
  TestClient client(port);
  std::string responses;
  for (const char byte : request + request) responses += client.Exchange({&byte, 1});
  EXPECT_EQ(ResponseCodes(responses), "0 -110 ");
  EXPECT_EQ(client.Exchange(CreateFrame("/ab")), "");
  EXPECT_TRUE(client.connection->closed());
  EXPECT_EQ(client.connection->buffered_bytes(), 0U);
  EXPECT_TRUE(TestClient(port, "ruok").connection->closed()) << "no hook answers four-letter words";
}

TEST(ZooKeeperConnectionTest, PipelineStopsAtItsLimitsAndAtAWriteBehindAReadThatMayBeLong) {
  const std::string write = DeleteFrame("/none"), exists = ReadFrame(Op::kExists, "/");
  const std::string read = ReadFrame(Op::kGetData, "/"), long_read = ReadFrame(Op::kGetData, "/long");
  // Besides the value, 21 bytes count for the other fields and the client's address.
  const auto write_of = [](std::size_t bytes) {
    return RequestFrame(Op::kSetData, "/", std::string(bytes - 21, 'v'), 9);
  };
  const std::vector<std::pair<std::string, std::size_t>> cases = {
      {Repeat(1'024, write) + read, 1'024},    {write + Repeat(65, read), 65},
      {write + long_read + exists + write, 3}, {write_of(8'193) + write + read + write, 3},
      {write_of(8'193) + exists + write, 3},   {write_of(8'192) + read + write, 3},
  };
  TestPort port;
  TestClient client(port);
  client.Exchange(CreateFrame("/long", std::string(9'000, 'v')));
  for (const auto& [requests, taken] : cases) {
    client.connection->Receive(requests);
    EXPECT_EQ(client.connection->outstanding(), taken) << requests.size();
    client.Exchange({});
    EXPECT_TRUE(client.connection->wants_input());
  }
}

TEST(ZooKeeperConnectionTest, ReadBetweenWritesClosesTheConnectionIfUnsentOutputExceedsTheResponseLimit) {
  const std::string write = DeleteFrame("/none"), start = write + Repeat(2, ReadFrame(Op::kExists, "/"));
  // The first two responses take 108 bytes.
  for (const auto& [limit, last, codes] :
       {std::tuple(108U, write, "-101 0 0 -101 "), std::tuple(107U, write, "-101 0 "),
        std::tuple(107U, std::string(), "-101 0 0 ")}) {
    Options options;
    options.response_bytes_max = limit;
    TestPort port(options);
    EXPECT_EQ(ResponseCodes(TestClient(port).Exchange(start + last)), codes);
  }
}

TEST(ZooKeeperConnectionTest, ReadBetweenWritesIsAnsweredInOrderEvenIfAnotherClientHasMadeItLong) {
  TestPort port;
  TestClient client(port), other(port);
  other.connection->Receive(CreateFrame("/a", std::string(9'000, 'v')));
  EXPECT_EQ(
      ResponseCodes(client.Exchange(CreateFrame("/a") + Repeat(40, ReadFrame(Op::kGetData, "/a")) + DeleteFrame("/a"))),
      "-110 " + Repeat(41, "0 "));
}

TEST(ZooKeeperConnectionTest, RequestWaitsAtExactlyFullOutputAndSendingOneByteWakesTheOwner) {
  constexpr std::size_t kFull = 256 << 10;
  TestPort port;
  const TestClient client(port);
  Connection& connection = *client.connection;
  connection.Receive(RequestFrame(Op::kSync, std::string(kFull - 44, 'p')));  // The response repeats the path.
  port.executor.RunDue();
  connection.Receive(DeleteFrame("/none") + RequestFrame(Op::kPing));
  connection.traffic().received = 0;  // As the four-letter word crst does.
  port.executor.RunDue();
  const std::uint64_t buffered = connection.buffered_bytes();
  connection.ProcessPendingInput();
  EXPECT_EQ(connection.output().size(), kFull);
  EXPECT_EQ(connection.buffered_bytes(), buffered);
  client.TakeWake();
  connection.OnSent(1);
  EXPECT_TRUE(client.TakeWake());
  connection.ProcessPendingInput();
  EXPECT_EQ(connection.output().size(), kFull - 1 + 20);
  EXPECT_EQ(connection.traffic().received, 1U);
  EXPECT_TRUE(client.TakeWake());
  connection.OnSent(kFull - 1);
  EXPECT_FALSE(client.TakeWake());
  EXPECT_EQ(ResponseCodes(connection.output()), "0 ");
}

TEST(ZooKeeperConnectionTest, BuffersReleaseTheirMemoryAfterALargeRequestAndAServedOrRefusedResponse) {
  constexpr std::size_t kValueBytes = 4'300'000;
  const std::string create = CreateFrame("/a", std::string(kValueBytes, 'v'));
  for (const auto& [limit, codes] : {std::pair(2 * kValueBytes, "0 "), std::pair(kValueBytes, "-5 ")}) {
    Options options;
    options.request_bytes_max = create.size();
    options.response_bytes_max = limit;
    TestPort port(options);
    port.backend.set_quota_bytes(0);
    TestClient client(port);
    client.Exchange(create.substr(0, 1));
    client.Exchange(std::string_view(create).substr(1));
    client.connection->Receive(ReadFrame(Op::kGetData, "/a") + '\0');
    EXPECT_LT(client.connection->buffered_bytes(), client.connection->output().size() + 1'100);
    EXPECT_EQ(ResponseCodes(client.Exchange({})), codes);
    client.connection->Receive(RequestFrame(Op::kPing).substr(1));
    EXPECT_LT(client.connection->buffered_bytes(), 1'100U);
  }
}

TEST(ZooKeeperConnectionTest, ConnectionClosesAboveSixtyFourMebibytesOfUnreadEvents) {
  TestPort port;
  TestClient client(port);
  const auto notify = [&client](std::size_t frame_bytes, int count) {
    const coord::ZnodeEvent event{{}, std::string(frame_bytes - 32, 'p'), nullptr};
    while (count-- > 0) client.connection->OnEvent(event);
  };
  notify(100, 1);
  client.Exchange({});
  notify(640 << 10, 1);
  client.connection->Receive(RequestFrame(Op::kPing));  // Responses do not count.
  notify(128 << 10, 507);
  EXPECT_FALSE(client.connection->closed());
  notify(33, 1);
  EXPECT_TRUE(client.connection->closed());
}

TEST(ZooKeeperConnectionTest, ClosedConnectionIgnoresInputAndTimesOutTenSecondsAfterItsLastSend) {
  TestPort port;
  const TestClient client(port);
  Connection& connection = *client.connection;
  connection.Receive(RequestFrame(Op::kPing) + Repeat(3, RequestFrame(Op::kSync, "/")));
  const std::uint64_t received = port.service.traffic().bytes_received;
  client.TakeWake();
  for (const bool closes : {true, false}) {
    const std::uint64_t timeout_ns = (port.clock.now_ns += kSecond) + 10 * kSecond;
    closes ? connection.Close() : connection.OnSent(1);
    EXPECT_EQ(client.TakeWake(), closes);
    port.clock.now_ns += kSecond;
    connection.Close();
    connection.KeepAlive();
    connection.OnSent(0);
    connection.Receive("ignored");
    EXPECT_FALSE(connection.IsTimedOut(timeout_ns));
    EXPECT_TRUE(connection.IsTimedOut(timeout_ns + 1));
  }
  EXPECT_EQ(port.service.traffic().bytes_received, received);
  EXPECT_EQ(connection.output().size(), 19U);
  connection.Drop();
  EXPECT_TRUE(client.TakeWake());
  EXPECT_EQ(connection.output(), "");
  EXPECT_EQ(connection.buffered_bytes(), 0U);
  connection.Drop();
  EXPECT_FALSE(client.TakeWake());
}

TEST(ZooKeeperConnectionTest, ListingWordsWaitForTheirTurnAndOtherWordsDoNot) {
  Hooks hooks;
  hooks.handle_four_letter_word = [](std::string_view word) {
    return word == "dump" ? std::nullopt : std::optional(std::string(ReadScheduler::kWorkPerTurn, 'x'));
  };
  TestPort port({}, hooks);
  const TestClient attached(port), waiter(port, "");
  for (const std::string_view word : {"dump", "ruok", "cons", "ruok"}) {
    const auto connection = port.service.Accept("10.0.0.2:1", [] {});
    connection->Receive(word);
    EXPECT_EQ(connection->output().empty(), word == "dump") << word;
  }
  attached.connection->Receive("stat");
  EXPECT_TRUE(attached.connection->closed() && attached.connection->output().empty()) << "it has a session";
  waiter.connection->Receive("stat\n");
  waiter.connection->ProcessPendingInput();
  EXPECT_FALSE(waiter.connection->wants_input());
  EXPECT_EQ(port.service.accounts().at("long reads that wait"), 1U);
  port.executor.RunDue();
  EXPECT_EQ(waiter.connection->output().size(), ReadScheduler::kWorkPerTurn);
  EXPECT_TRUE(waiter.connection->closed() && waiter.connection->wants_input());
}

TEST(ZooKeeperConnectionTest, OnlyLongResponsesUseUpTheBudgetOfATurn) {
  for (const std::size_t body_bytes : {kShortResponseBytes, kShortResponseBytes + 1}) {
    TestPort port;
    TestClient client(port);
    client.Exchange(CreateFrame("/a", std::string(body_bytes - 72, 'v')) +
                    CreateFrame("/a/" + std::string(9'000, 'c')));
    for (std::size_t i = 0; i < ReadScheduler::kWorkPerTurn / kShortResponseBytes; ++i) {
      client.connection->Receive(ReadFrame(Op::kGetData, "/a"));
      client.connection->OnSent(client.connection->output().size());
    }
    client.connection->Receive(RequestFrame(Op::kPing) + ReadFrame(Op::kGetChildren, "/a"));
    EXPECT_EQ(ResponseCodes(client.connection->output()), body_bytes > kShortResponseBytes ? "0 " : "0 0 ");
    EXPECT_EQ(ResponseCodes(client.Exchange({})), "0 0 ");
  }
}

TEST(ZooKeeperConnectionTest, StatisticsDescribeTheLastResponseButIgnoreReservedXids) {
  TestPort port;
  TestClient client(port);
  const std::uint64_t opened_ns = port.clock.now_ns;
  client.connection->Receive(JuteBytes(JuteBytes(0, Op::kDelete, "/none", -1)));
  port.clock.now_ns += 5;
  client.Exchange(JuteBytes(JuteBytes(kPingXid, Op::kPing)));
  const ConnectionStats& stats = client.connection->traffic();
  EXPECT_EQ(std::tuple(stats.op, stats.xid, stats.opened_ns, stats.last_response_ns),
            std::tuple(Op::kPing, 0, opened_ns, opened_ns + 5));
  EXPECT_EQ(std::tuple(stats.latency_ns.min, stats.latency_ns.max), std::tuple(0U, 5U));
  EXPECT_EQ(port.service.traffic().response_bytes.sum, 32U);
  const std::string too_large = CreateFrame("/a", std::string(host::kQuota, 'x'));
  client.Exchange(too_large);
  EXPECT_GT(port.service.traffic().over_quota_bytes.last, std::uint64_t{host::kQuota});
}

TEST(ZooKeeperConnectionTest, WatchLimitOfZeroMeansNoLimit) {
  Options options;
  options.watches_max = 0;
  TestPort port(options);
  EXPECT_EQ(ResponseCodes(TestClient(port).Exchange(ReadFrame(Op::kExists, "/a", true) + CreateFrame("/a"))),
            "-101 event 0 ");
}

TEST(ZooKeeperConnectionTest, WriteBehindALongReadStillWaitsWhenAnEarlierWriteCompletes) {
  TestPort port;
  const TestClient client(port);
  client.connection->Receive(CreateFrame("/a", std::string(9'000, 'v')) + CreateFrame("/b") +
                             ReadFrame(Op::kGetData, "/a") + DeleteFrame("/a"));
  port.executor.RunFirst();
  client.connection->ProcessPendingInput();
  EXPECT_EQ(client.connection->outstanding(), 2U);
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
