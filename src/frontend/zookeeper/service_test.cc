// Tests of situations that are hard to produce from outside the process. tests/zookeeper covers the rest.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>

#include "base/request_counters.h"
#include "base/time_units.h"
#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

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

TEST(ZooKeeperServiceTest, MemberWithoutLeaderClosesSessionsAfterGracePeriodAndServesAgainWithLeader) {
  for (const Service::Mode leaderless_mode : {Service::Mode::kDown, Service::Mode::kReadOnly}) {
    Options options;
    options.read_only_mode = leaderless_mode == Service::Mode::kReadOnly;
    TestPort port(options);
    const TestClient client(port), before_handshake(port, "");
    port.group.current_status.leadership.leader.reset();
    port.AdvanceTime(options.leaderless_grace_ns);
    EXPECT_FALSE(client.connection->closed());
    port.AdvanceTime(100 * kMillisecond);
    EXPECT_EQ(port.service.mode(), leaderless_mode);
    EXPECT_TRUE(client.connection->closed());
    EXPECT_FALSE(before_handshake.connection->closed()) << "it may still send a four-letter word";
    EXPECT_TRUE(TestClient(port).connection->closed()) << "it did not request read-only mode";
    port.group.current_status.leadership.leader = host::kSelf;
    EXPECT_FALSE(TestClient(port).connection->closed());
  }
}

TEST(ZooKeeperServiceTest, SessionLimitsCountHandshakesInFlightButNotFailedOrClosedSessions) {
  for (const auto limit : {&Options::sessions_max, &Options::sessions_per_address_max}) {
    Options options;
    options.*limit = 1;
    TestPort port(options);
    port.group.fate = replica::Fate::kTimedOut;
    EXPECT_TRUE(TestClient(port).connection->closed());
    port.group.fate = replica::Fate::kApplied;
    TestClient first(port, ""), second(port, "");
    first.connection->Receive(ConnectFrame());
    EXPECT_EQ(second.Exchange(ConnectFrame()), "");
    EXPECT_TRUE(second.connection->closed());
    EXPECT_NE(first.Exchange({}), "");
    EXPECT_EQ(ResponseCodes(first.Exchange(RequestFrame(Op::kCloseSession))), "0 ");
    EXPECT_FALSE(TestClient(port).connection->closed());
  }
}

TEST(ZooKeeperServiceTest, AddressLimitIgnoresThePortAndTreatsMappedIpv4AsIpv4) {
  Options options;
  options.connections_per_address_max = 1;
  TestPort port(options);
  const auto mapped = port.service.Accept("[::ffff:10.0.0.1]:1", [] {});
  EXPECT_EQ(port.service.Accept("[fd00::1]:1", [] {})->address(), "fd00::1");
  EXPECT_EQ(port.service.Accept("10.0.0.1:2", [] {}), nullptr);
  mapped->Drop();
  EXPECT_NE(port.service.Accept("10.0.0.1:3", [] {}), nullptr);
  EXPECT_EQ(port.service.traffic().connections, 4U);
  EXPECT_EQ(port.service.traffic().connections_refused, 1U);
}

// Returns the number of successes, the number of failures, and their total duration in milliseconds.
std::tuple<std::uint64_t, std::uint64_t, std::uint64_t> TakeOutcomes(RequestCounters& requests, std::size_t type) {
  const RequestCounts counts = requests.Get(type).Take().value_or(RequestCounts());
  return {counts.ended[static_cast<std::size_t>(StatusCode::kOk)],
          counts.ended[static_cast<std::size_t>(StatusCode::kUnknown)], counts.durations.sum_ns / kMillisecond};
}

TEST(ZooKeeperServiceTest, RequestCountersSkipPingsAndCountErrorsAboutTheDataAsSuccesses) {
  const auto requests = std::make_shared<RequestCounters>(2);
  TestPort port({}, {}, requests);
  TestClient client(port);
  client.connection->Receive(CreateFrame("/a") + CreateFrame("/a") + CreateFrame("relative") + RequestFrame(Op::kPing) +
                             ReadFrame(Op::kExists, "/none", true) + ReadFrame(Op::kGetChildren, "/a", true));
  port.clock.now_ns += 2 * kMillisecond;
  EXPECT_EQ(ResponseCodes(client.Exchange({})), "0 -110 -8 0 -101 0 ");
  EXPECT_EQ(TakeOutcomes(*requests, RequestCounters::kWrite), std::tuple(2U, 1U, 6U));
  EXPECT_EQ(TakeOutcomes(*requests, RequestCounters::kRead), std::tuple(2U, 0U, 4U));
  port.AdvanceTime(100 * kMillisecond);
  EXPECT_EQ(requests->watches.load(), 2);
}

TEST(ZooKeeperServiceTest, WriteBehindLostWriteClosesConnectionAndBothCountAsFailures) {
  const auto requests = std::make_shared<RequestCounters>(2);
  TestPort port({}, {}, requests);
  TestClient client(port);
  port.group.drop_proposals = true;
  client.connection->Receive(CreateFrame("/lost"));
  port.group.drop_proposals = false;
  port.clock.now_ns += 2 * kMillisecond;
  client.connection->Receive(CreateFrame("/next"));
  port.clock.now_ns += 3 * kMillisecond;
  EXPECT_EQ(client.Exchange({}), "");
  EXPECT_TRUE(client.connection->closed());
  EXPECT_EQ(TakeOutcomes(*requests, RequestCounters::kWrite), std::tuple(0U, 2U, 5U + 3U));
  EXPECT_EQ(ResponseCodes(TestClient(port).Exchange(ReadFrame(Op::kExists, "/next"))), "-101 ");
  ExpectNoLeaks(port);
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
