// Tests of situations that are hard to produce from outside the process. tests/zookeeper covers the rest.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "frontend/zookeeper/port_testing.h"
#include "requests/request_counters.h"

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

TEST(ZooKeeperServiceTest, BehindABacklogOnlyAClientThatPingsKeepsItsConnection) {
  struct Case {
    std::size_t path_bytes;
    bool pings, is_closed;
  };
  // The last backlog exceeds the bound up to which the connection goes on reading.
  for (const Case& row : {Case{1, true, false}, Case{1, false, true}, Case{10'000, true, true}}) {
    TestPort port({}, {}, std::make_shared<RequestCounters>(2));
    port.accounting.node.queue.SetLimits({{.space = "default", .requests_per_second = 1}});
    TestClient client(port);
    client.connection->Receive(Repeat(500, ReadFrame(Op::kExists, "/" + std::string(row.path_bytes, 'p'))));

    std::size_t rounds = 0, responses = 0;
    for (; rounds * 100 < 2 * client.connection->timeout_ms(); ++rounds) {
      port.AdvanceTime(100 * kMillisecond);
      port.accounting.executor.RunFor(100 * kMillisecond);
      const bool pings = row.pings && client.connection->wants_input();
      responses += client.Exchange(pings ? RequestFrame(Op::kPing) : "").empty() ? 0 : 1;
    }
    EXPECT_EQ(client.connection->closed(), row.is_closed) << row.path_bytes << " " << row.pings;
    EXPECT_EQ(responses == rounds, !row.is_closed) << "each ping is answered at once";
    EXPECT_EQ(port.machine->znodes().tree().sessions().size(), 1U) << "the client may still resume its session";
  }
}

TEST(ZooKeeperServiceTest, RefusedGrowthKeepsTheOrderOfItsSession) {
  TestPort port;
  TestClient client(port);
  client.Exchange(CreateFrame("/old"));
  port.backend.growth_guard().SetCapacities([](ReplicaId) { return host::NodeCapacity{true, true, false}; });
  EXPECT_EQ(ResponseCodes(client.Exchange(CreateFrame("/new") + DeleteFrame("/old") + ReadFrame(Op::kExists, "/new"))),
            "-125 0 -101 ");

  port.backend.growth_guard().SetCapacities(nullptr);
  EXPECT_EQ(ResponseCodes(client.Exchange(CreateFrame("/new"))), "0 ");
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

TEST(ZooKeeperServiceTest, EachWatcherGetsOneEventPerChangeThatItsWatchesCoverAndItMayRead) {
  const std::string data = ReadFrame(Op::kGetData, "/a", true), children = ReadFrame(Op::kGetChildren, "/a", true);
  const std::string recursive = RequestFrame(Op::kAddWatch, "/a", 1), set = RequestFrame(Op::kSetData, "/a", "x", -1);
  const std::vector<std::tuple<std::string, std::string, int>> cases = {
      {data, set + set, 1},
      {data, CreateFrame("/a/b"), 0},
      {children, set, 0},
      {children, CreateFrame("/a/b"), 1},
      {children, DeleteFrame("/a"), 1},
      {recursive, CreateFrame("/a/b") + set, 2},
      {recursive, RequestFrame(Op::kCreate, "/a/b", "", coord::Acl{{31, {"ip", "10.0.0.2"}}}, 0), 0},
      {data + children + recursive, DeleteFrame("/a"), 1},
  };
  for (const auto& [watch, change, events] : cases) {
    TestPort port;
    TestClient first(port), second(port);
    for (TestClient* watcher : {&first, &second}) watcher->Exchange(CreateFrame("/a") + watch);
    TestClient(port).Exchange(change);
    for (TestClient* watcher : {&first, &second})
      EXPECT_EQ(ResponseCodes(watcher->Exchange({})), Repeat(events, "event "))
          << testing::PrintToString(watch + change);
  }
}

TEST(ZooKeeperServiceTest, PipelineMayUseHalfOfTheInFlightLimitAndWaitingWritersWakeWhenHalfIsFree) {
  constexpr std::uint64_t kWriteBytes = 512 + 10 + 8;  // The overhead, the body and the client's address.
  Options options;
  options.inflight_write_bytes_max = 4 * kWriteBytes;
  TestPort port(options);
  const TestClient first(port), second(port), third(port), waiter(port), leaver(port);
  std::string taken;
  for (const TestClient* client : {&first, &second, &third, &waiter, &leaver}) {
    client->connection->Receive(Repeat(3, DeleteFrame("/a")));
    taken += std::to_string(client->connection->outstanding());
  }
  EXPECT_EQ(taken, "21100");
  leaver.connection->Drop();
  waiter.TakeWake();
  for (const bool wakes : {false, true, false}) {
    port.executor.RunFirst();
    EXPECT_EQ(waiter.TakeWake(), wakes);
  }
  ExpectNoLeaks(port);
}

TEST(ZooKeeperServiceTest, WriteInFlightCountsWithItsExpandedAclAndTheClientsIds) {
  TestPort port;
  const TestClient client(port);
  client.connection->identity().Add({"digest", std::string(2'000, 'u')});
  client.connection->Receive(RequestFrame(Op::kSetAcl, "/", coord::Acl{{31, {"auth", ""}}}, -1));
  EXPECT_GT(port.service.accounts().at("bytes of writes in flight"), 4'000U);
}

TEST(ZooKeeperServiceTest, MemoryUseAtALimitIsAllowedAndOneByteMoreDropsTheConnection) {
  for (const auto& [limit, account] : {std::pair(&Options::buffered_bytes_max, "buffered bytes"),
                                       std::pair(&Options::watch_bytes_max, "bytes of watches")}) {
    Options options;
    const auto bytes_used = [&options, name = account] {
      TestPort port(options);
      TestClient(port).connection->Receive(CreateFrame("/" + std::string(1'000, 'a')) +
                                           RequestFrame(Op::kAddWatch, "/", 0));
      port.executor.RunDue();
      return port.service.accounts().at(name);
    };
    options.*limit = bytes_used();
    EXPECT_EQ(bytes_used(), options.*limit);
    --(options.*limit);
    EXPECT_EQ(bytes_used(), 0U) << account;
  }
}

TEST(ZooKeeperServiceTest, EventsOfAnotherMembersWritesCountTowardTheMemoryLimit) {
  Options options;
  options.buffered_bytes_max = 1'000;
  TestPort port(options);
  TestClient watcher(port);
  watcher.Exchange(RequestFrame(Op::kAddWatch, "/", 1));
  for (int i = 0; i < 25; ++i) port.Apply(coord::SetZnodeConfig{"servers"});
  EXPECT_TRUE(watcher.connection->dropped());
}

TEST(ZooKeeperServiceTest, ClientThatAcceptsNoOutputForFiveSecondsIsDroppedOnlyWhileOthersWaitForMemory) {
  for (const std::size_t accepted_bytes : {0, 1}) {
    Options options;
    options.buffered_bytes_max = 150'000;
    TestPort port(options);
    const std::string handshake = JuteBytes(HandshakeFields(40'000)), read = ReadFrame(Op::kGetData, "/a");
    TestClient idle(port, handshake), stalled(port, handshake), waiter(port, JuteBytes(HandshakeFields(4'000)));
    idle.Exchange(CreateFrame("/a", std::string(50'000, 'v')));
    port.AdvanceTime(kSecond);
    stalled.connection->Receive(read);
    waiter.connection->Receive(read);
    port.AdvanceTime(kSecond);
    stalled.connection->OnSent(accepted_bytes);
    stalled.connection->Receive(RequestFrame(Op::kPing));
    port.AdvanceTime((accepted_bytes == 0 ? 4 : 5) * kSecond);
    EXPECT_FALSE(stalled.connection->closed());
    port.AdvanceTime(100 * kMillisecond);
    EXPECT_TRUE(stalled.connection->dropped());
    port.AdvanceTime(6 * kSecond);
    EXPECT_EQ(ResponseCodes(waiter.Exchange({})), "0 ");
    EXPECT_FALSE(idle.connection->closed());
  }
}

TEST(ZooKeeperServiceTest, PortIsDownDuringAnImportAndWhileTheServerRefusesClients) {
  TestPort port;
  port.backend.SetNodeState(coord::ServingState::kServerListConflict);
  port.AdvanceTime(100 * kMillisecond);
  EXPECT_TRUE(TestClient(port).connection->closed());
  port.backend.SetNodeState(coord::ServingState::kServing);
  port.AdvanceTime(100 * kMillisecond);
  EXPECT_EQ(port.service.mode(), Service::Mode::kServing);
  const TestClient late(port, "");
  late.connection->Receive(ConnectFrame());
  port.Apply(coord::ImportZnodes{true, {}, {}, {}});
  port.AdvanceTime(100 * kMillisecond);
  EXPECT_EQ(port.service.mode(), Service::Mode::kDown);
  EXPECT_TRUE(late.connection->closed() && late.connection->output().empty());
}

TEST(ZooKeeperServiceTest, SessionLimitsCountDisconnectedSessionsAndThoseOfOtherMembers) {
  Options options;
  options.sessions_max = 4;
  options.sessions_per_address_max = 2;
  TestPort port(options);
  const auto admits = [&port](const std::string& peer) {
    const auto connection = port.service.Accept(peer, [] {});
    connection->Receive(ConnectFrame());
    port.executor.RunDue();
    return !connection->closed();
  };
  TestClient(port).connection->Drop();
  TestClient(port).Exchange(RequestFrame(Op::kCloseSession));
  EXPECT_TRUE(admits("10.0.0.1:1"));
  EXPECT_FALSE(admits("10.0.0.1:2"));
  EXPECT_TRUE(admits("10.0.0.2:1"));
  port.Apply(coord::OpenZnodeSession{SessionId(1'000), 6'000, "password"});
  EXPECT_FALSE(admits("10.0.0.3:1"));
}

TEST(ZooKeeperServiceTest, SnapshotClosesAllConnectionsAndReleasesTheSessionsThatItLacks) {
  Options options;
  options.sessions_per_address_max = 1;
  TestPort port(options), leader;
  const TestClient client(port);
  for (int i = 0; i < 3; ++i) leader.Apply(coord::SetZnodeConfig{"servers"});
  const auto source = leader.machine->OpenSnapshot();
  const auto sink = port.machine->BeginInstall(source->applied());
  const auto expect_ok = [](const Status& status) { EXPECT_TRUE(status.ok()) << status.message(); };
  for (std::vector<replica::SnapshotRow> rows(1); !rows.empty(); port.executor.RunDue()) {
    source->Read(rows.back().table, rows.back().key, 1 << 20, [&rows](const auto& next) { rows = *next; });
    leader.executor.RunDue();
    if (!rows.empty()) sink->Add(rows, expect_ok);
  }
  sink->Finish(source->state_hash(), expect_ok);
  port.executor.RunDue();
  EXPECT_TRUE(client.connection->closed());
  EXPECT_FALSE(TestClient(port).connection->closed());
}

TEST(ZooKeeperServiceTest, DestructionDropsConnectionsAndLeavesNoTimerOrListener) {
  struct CountingRandom : env::Random {
    std::uint64_t Next() override { return ++count << 9; }
    std::uint64_t count = 0;
  } random;
  host::TestMember member;
  auto service = std::make_unique<Service>(
      Options(), Hooks(),
      Service::Context{member.backend, member.machine->znodes(), member.executor, member.clock, random});
  const auto attached = service->Accept("10.0.0.1:1", [] {}), connecting = service->Accept("10.0.0.1:2", [] {});
  attached->Receive(ConnectFrame());
  member.executor.RunDue();
  attached->Receive(CreateFrame("/a"));
  connecting->Receive(ConnectFrame());
  service.reset();
  attached->OnSent(1);
  member.executor.RunDue();
  EXPECT_TRUE(attached->dropped() && connecting->dropped());
  EXPECT_EQ(member.executor.waiting(), 0U);
}

TEST(ZooKeeperServiceTest, ConnectionLimitsAreLoggedByNameAtMostFourTimesInTwoSeconds) {
  Options options;
  options.connections_max = 3;
  options.connections_per_address_max = 2;
  TestPort port(options);
  const auto log_of_accept = [&port](const std::string& peer) {
    testing::internal::CaptureStderr();
    port.service.Accept(peer, [] {});
    return testing::internal::GetCapturedStderr();
  };
  const TestClient client(port);
  TestClient(port).connection->Drop();
  EXPECT_EQ(log_of_accept("10.0.0.1:1"), "");
  EXPECT_NE(log_of_accept("10.0.0.1:2").find("(maxClientCnxns)"), std::string::npos);
  EXPECT_EQ(log_of_accept("10.0.0.2:1"), "");
  for (int i = 0; i < 3; ++i) EXPECT_NE(log_of_accept("10.0.0.3:1").find("(maxCnxns)"), std::string::npos);
  port.AdvanceTime(1'900 * kMillisecond);
  EXPECT_EQ(log_of_accept("10.0.0.3:1"), "");
  port.AdvanceTime(100 * kMillisecond);
  EXPECT_NE(log_of_accept("10.0.0.3:1"), "");
  EXPECT_EQ(port.service.connections().size(), 3U);
}

TEST(ZooKeeperServiceTest, LogExplainsWhyAConnectionClosedUnlessItsClientWasSilent) {
  using replica::Fate;
  const std::string ping = RequestFrame(Op::kPing);
  // The columns are the handshake, the fate of later proposals, the later request, and the reason.
  const std::vector<std::tuple<std::string, Fate, std::string, std::string_view>> cases = {
      {"", Fate::kTimedOut, ConnectFrame(), "its session could not be opened"},
      {ConnectFrame(), Fate::kTimedOut, ping, "could not be renewed in time"},
      {ConnectFrame(), Fate::kApplied, RequestFrame(Op::kAddWatch, "/", 0), "watches exceed the memory limit"},
      {ConnectFrame(), Fate::kApplied, ping, ""},
  };
  Options options;
  options.watch_bytes_max = 1;
  for (const auto& [handshake, fate, request, reason] : cases) {
    TestPort port(options);
    TestClient client(port, handshake);
    port.group.fate = fate;
    testing::internal::CaptureStderr();
    client.Exchange(request);
    port.AdvanceTime(6 * kSecond);
    const std::string log = testing::internal::GetCapturedStderr();
    EXPECT_TRUE(client.connection->closed());
    EXPECT_TRUE(reason.empty() ? log.empty() : log.find(reason) != std::string::npos) << reason << ": " << log;
  }
}

TEST(ZooKeeperServiceTest, ConnectionLimitCountsAllAddressesUntilAConnectionIsDropped) {
  Options options;
  options.connections_max = 1;
  TestPort port(options);
  const TestClient client(port);
  EXPECT_EQ(port.service.Accept("10.0.0.2:1", [] {}), nullptr);
  client.connection->Drop();
  EXPECT_NE(port.service.Accept("10.0.0.2:1", [] {}), nullptr);
  ExpectNoLeaks(port);
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
