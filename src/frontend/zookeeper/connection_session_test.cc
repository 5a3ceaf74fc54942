// Tests the handshake, authentication, and the other requests that are not pipelined.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

struct ZooKeeperSessionTest : testing::Test {
  // Rejects the token "wrong", and answers the first token with a challenge. Any later token is the user's name.
  struct FakeSasl : SaslExchange {
    Result<Step> ProcessToken(std::string_view token) override {
      if (token == "wrong") return Status::InvalidArgument("wrong password");
      if (!std::exchange(challenged, true)) return Step{"challenge", std::nullopt};
      return Step{"welcome", std::string(token)};
    }
    bool challenged = false;
  };

  // Returns the codes of the responses to `requests`, followed by "closed" if the connection has closed.
  static std::string Outcome(TestClient client, const std::string& requests) {
    const std::string codes = ResponseCodes(client.Exchange(requests));
    return client.connection->closed() ? codes + "closed" : codes;
  }
  static std::string ReplyFrame(Revision zxid, Code code, const std::string& body = "") {
    return JuteBytes(JuteBytes(1, zxid, code) + body);
  }

  Options options;
  Hooks hooks;
  const std::string password = std::string(kPasswordBytes, 'p');
  const coord::OpenZnodeSession open{SessionId(7), 6'000, password};
  const std::string resume = JuteBytes(HandshakeFields(6'000, 7, password));
  const std::string granted = JuteBytes(JuteBytes(0, 6'000, std::int64_t{7}, password));
  const std::string expired = JuteBytes(JuteBytes(0, 0, std::int64_t{0}, std::string(kPasswordBytes, '\0')));
  const std::string ping = RequestFrame(Op::kPing), reconfig = RequestFrame(Op::kReconfig, "add", "3", -1, Revision{9});
};

TEST_F(ZooKeeperSessionTest, NewSessionGetsATimeoutWithinTheLimitsAndAnIdThatStartsWithTheServerId) {
  options.server_id = 0x85;
  TestPort port(options);
  for (const auto& [requested, timeout] :
       {std::pair(-1, 4'000U), std::pair(4'001, 4'001U), std::pair(40'001, 40'000U)}) {
    const SessionId session = TestClient(port, JuteBytes(HandshakeFields(requested))).connection->session();
    EXPECT_EQ(port.machine->znodes().TimeoutMs(session), timeout);
    EXPECT_EQ(session.value >> 56, 5U);
  }
}

TEST_F(ZooKeeperSessionTest, PasswordOfTheWrongLengthIsRefusedAndLeavesTheOwnerConnected) {
  TestPort port;
  port.Apply(open);
  const TestClient owner(port, resume);
  for (const std::string& guess : {std::string(), password.substr(1), password + "p"})
    EXPECT_EQ(TestClient(port, "").Exchange(JuteBytes(HandshakeFields(6'000, 7, guess))), expired);
  EXPECT_EQ(Outcome(owner, ping), "0 ");
}

TEST_F(ZooKeeperSessionTest, ResumingClosesTheFormerConnectionAndRefusesItsWritesInFlight) {
  TestPort port;
  port.Apply(open);
  const TestClient former(port, resume), current(port, "");
  current.connection->Receive(resume);
  former.connection->Receive(CreateFrame("/a") + CreateFrame("/b"));
  port.executor.RunFirst();
  EXPECT_TRUE(former.connection->closed());
  ASSERT_EQ(current.connection->output(), granted);
  current.connection->OnSent(granted.size());
  port.executor.RunFirst();  // One write is refused before the new connection has a write in flight, and one after.
  EXPECT_EQ(Outcome(current, CreateFrame("/a") + CreateFrame("/b")), "0 0 ");
}

TEST_F(ZooKeeperSessionTest, UnknownSessionIsReportedAsExpiredOnlyAfterTheMemberHasCaughtUp) {
  const auto answer = [this](const std::function<void(TestPort&)>& during_barrier) {
    TestPort port;
    TestClient client(port, "");
    client.connection->Receive(resume);
    during_barrier(port);
    std::string response = client.Exchange({});
    EXPECT_EQ(client.connection->closed(), response != granted);
    return response;
  };
  EXPECT_EQ(answer([](TestPort&) {}), expired);
  EXPECT_EQ(answer([this](TestPort& port) { port.Apply(open); }), granted);
  EXPECT_EQ(answer([](TestPort& port) { port.group.fate = replica::Fate::kTimedOut; }), "");
  EXPECT_EQ(answer([](TestPort& port) { port.Apply(coord::ImportZnodes{true, {}, {}, {}}); }), "");
  EXPECT_EQ(answer([](TestPort& port) { port.service.CloseAll(); }), "");
}

TEST_F(ZooKeeperSessionTest, ClientThatHasSeenAHigherZxidIsAcceptedOnlyIfTheMemberCatchesUp) {
  TestPort port;
  port.Apply(open);
  const std::string ahead = JuteBytes(HandshakeFields(6'000, 7, password, port.machine->revision() + 1));
  EXPECT_EQ(Outcome(TestClient(port, ""), ahead), "closed");
  TestClient client(port, "");
  TestClient(port).connection->Receive(CreateFrame("/a"));
  EXPECT_EQ(client.Exchange(ahead), granted);
}

TEST_F(ZooKeeperSessionTest, SessionThatEndsWhileItIsBeingResumedIsReportedAsExpired) {
  TestPort port;
  port.Apply(open);
  TestClient owner(port, resume), late(port, "");
  owner.connection->Receive(RequestFrame(Op::kCloseSession) + CreateFrame("/a"));
  EXPECT_EQ(owner.connection->outstanding(), 1U) << "no request is taken after closeSession";
  EXPECT_EQ(late.Exchange(resume), expired);
  EXPECT_EQ(Outcome(owner, ""), "0 closed");
}

TEST_F(ZooKeeperSessionTest, HandshakeThatCommitsAtTheSessionsDeadlineGetsNoResponse) {
  for (const std::uint64_t early_ns : {1, 0}) {
    TestPort port;
    port.Apply(open);
    TestClient client(port, "");
    client.connection->Receive(resume);
    port.clock.now_ns += 6 * kSecond / 16 * 15 - early_ns;
    EXPECT_EQ(client.Exchange({}), early_ns == 0 ? "" : granted);
  }
}

TEST_F(ZooKeeperSessionTest, ReadOnlyModeServesReadsRefusesWritesAndProposesNothing) {
  options.read_only_mode = true;
  options.sessions_max = 1;
  TestPort port(options);
  port.Apply(open);
  port.group.current_status.leadership.leader.reset();
  port.AdvanceTime(2 * kSecond);
  TestClient client(port, "");
  EXPECT_TRUE(client.Exchange(JuteBytes(HandshakeFields(6'000) + JuteBytes(true))).ends_with('\1'));
  EXPECT_EQ(Outcome(client, ReadFrame(Op::kExists, "/") + CreateFrame("/a") + RequestFrame(Op::kSync, "/") + reconfig),
            "0 -119 -119 -119 ");
  EXPECT_FALSE(client.connection->IsTimedOut(port.clock.now_ns + 6 * kSecond));
  EXPECT_TRUE(client.connection->IsTimedOut(port.clock.now_ns + 6 * kSecond + 1));
  port.AdvanceTime(kSecond);
  EXPECT_EQ(Outcome(client, RequestFrame(Op::kCloseSession)), "0 closed");
  EXPECT_EQ(Outcome(TestClient(port, ""), resume), "closed") << "an old client cannot request read-only mode";
  EXPECT_EQ(Outcome(TestClient(port, ""), JuteBytes(HandshakeFields(6'000, 8, password) + JuteBytes(true))), "closed")
      << "without a leader, the member cannot know whether an unknown session has expired";
  EXPECT_EQ(port.group.proposals, 0);
}

TEST_F(ZooKeeperSessionTest, InvalidRequestGetsAnErrorOrClosesTheConnection) {
  const std::vector<std::pair<std::string, const char*>> cases = {
      {JuteBytes(""), "closed"},
      {RequestFrame(Op::kAuth, 0), "closed"},
      {RequestFrame(Op::kSasl), "closed"},
      {RequestFrame(Op::kAuth, 0, "unknown", "x"), "-115 closed"},
      {RequestFrame(Op::kAuth, 0, "digest", -1), "-115 closed"},
      {RequestFrame(Op::kAuth, 0, "digest", std::string(3'000, 'x')), "-115 closed"},
      {RequestFrame(Op::kAuth, 0, "ip", -1), "0 0 "},
      {RequestFrame(Op::kDeleteContainer, "/"), "-6 closed"},
      {RequestFrame(Op::kFilteredList, "/", false, false), "-6 closed"},
      {RequestFrame(Op::kSync), "-5 0 "},
      {RequestFrame(Op::kReconfig), "-5 0 "},
      {reconfig, "-123 0 "},
      {DeleteFrame("/none") + RequestFrame(Op::kCreate), "-101 -5 0 "},
  };
  TestPort port;
  for (const auto& [request, outcome] : cases)
    EXPECT_EQ(Outcome(TestClient(port), request + ping), outcome) << testing::PrintToString(request);
  EXPECT_EQ(port.service.traffic().auth_failures, 3U);
  EXPECT_EQ(Outcome(TestClient(port, ""), ping), "closed");
}

TEST_F(ZooKeeperSessionTest, ReplyCarriesTheCurrentZxidExceptForAuthenticationAndUnknownOperations) {
  TestPort port;
  TestClient client(port);
  const Revision zxid = port.machine->revision() + 1;
  EXPECT_EQ(client.Exchange(CreateFrame("/a")), ReplyFrame(zxid, Code::kOk, JuteBytes("/a")));
  EXPECT_EQ(client.Exchange(CreateFrame("/a")), ReplyFrame(zxid, Code::kNodeExists));
  EXPECT_EQ(client.Exchange(RequestFrame(Op::kSync, "/b")), ReplyFrame(zxid, Code::kOk, JuteBytes("/b")));
  EXPECT_EQ(client.Exchange(ping), JuteBytes(JuteBytes(kPingXid, zxid, Code::kOk)));
  EXPECT_EQ(client.Exchange(RequestFrame(Op::kAuth, 0, "digest", "bob:secret")), ReplyFrame(0, Code::kOk));
  EXPECT_EQ(client.Exchange(RequestFrame(Op::kSasl, "")), ReplyFrame(0, Code::kOk, JuteBytes(-1)));
  EXPECT_EQ(client.Exchange(RequestFrame(Op::kCreateSession)), ReplyFrame(-1, Code::kUnimplemented));
}

TEST_F(ZooKeeperSessionTest, RequiredSaslAdmitsRequestsOnlyAfterTheLastStep) {
  options.required_schemes = {"x509", "sasl"};
  hooks.begin_sasl = [] { return std::make_unique<FakeSasl>(); };
  TestPort port(options, hooks);
  const std::string start = RequestFrame(Op::kSasl, "");
  for (const std::string& request :
       {ReadFrame(Op::kExists, "/"), CreateFrame("/a"), reconfig, RequestFrame(Op::kSasl, "wrong")})
    EXPECT_EQ(Outcome(TestClient(port), start + request), "0 -124 closed");
  EXPECT_EQ(port.service.traffic().auth_failures, 4U);
  TestClient client(port);
  EXPECT_EQ(client.Exchange(start), ReplyFrame(0, Code::kOk, JuteBytes("challenge")));
  EXPECT_EQ(client.Exchange(RequestFrame(Op::kSasl, "bob")), ReplyFrame(0, Code::kOk, JuteBytes("welcome")));
  EXPECT_EQ(client.connection->identity().caller().ids,
            (std::vector<coord::AclId>{{"ip", "10.0.0.1"}, {"sasl", "bob"}}));
  EXPECT_EQ(Outcome(client, CreateFrame("/a")), "0 ");
}

TEST_F(ZooKeeperSessionTest, FailedOptionalSaslGetsAuthFailedWithANullToken) {
  hooks.begin_sasl = [] { return std::make_unique<FakeSasl>(); };
  TestPort port({}, hooks);
  for (const std::string& token : {std::string("wrong"), std::string(3'000, 'u')}) {
    TestClient client(port);
    client.Exchange(RequestFrame(Op::kSasl, ""));
    EXPECT_EQ(client.Exchange(RequestFrame(Op::kSasl, token) + ping), ReplyFrame(0, Code::kAuthFailed, JuteBytes(-1)));
  }
}

TEST_F(ZooKeeperSessionTest, SyncDelaysLaterReadsUntilTheBarrierPassesAndClosesIfItFails) {
  TestPort port;
  const TestClient client(port);
  const std::string requests = RequestFrame(Op::kSync, "/") + ReadFrame(Op::kExists, "/a");
  TestClient(port).connection->Receive(CreateFrame("/a"));
  EXPECT_EQ(Outcome(client, requests), "0 0 ");
  port.group.fate = replica::Fate::kTimedOut;
  EXPECT_EQ(Outcome(client, requests), "closed");
}

TEST_F(ZooKeeperSessionTest, StaleReadStartsItsBarrierAfterEarlierWritesAndThenWakesTheOwner) {
  options.max_staleness_ns = kMillisecond;
  TestPort port(options);
  const TestClient client(port);
  client.connection->Receive(CreateFrame("/a") + ReadFrame(Op::kExists, "/a"));
  port.executor.RunDue();
  client.TakeWake();
  client.connection->ProcessPendingInput();
  EXPECT_FALSE(client.TakeWake());
  port.executor.RunDue();
  EXPECT_TRUE(client.TakeWake());
  EXPECT_EQ(Outcome(client, ""), "0 0 ");
}

TEST_F(ZooKeeperSessionTest, ReconfigReachesTheHookWithItsPermissionAndIsAnsweredWithTheNewConfig) {
  ReconfigRequest seen;
  std::function<void(std::optional<Code>)> finish;
  hooks.reconfigure = [&](ReconfigRequest request, std::function<void(std::optional<Code>)> done) {
    seen = std::move(request);
    finish = std::move(done);
  };
  options.super_users = {{"sasl", "root"}};
  TestPort port(options, hooks);
  TestClient client(port);
  EXPECT_EQ(Outcome(client, reconfig + ping), "");
  EXPECT_TRUE(seen.joining == "add" && seen.leaving == "3" && !seen.members && seen.from_version == 9);
  EXPECT_FALSE(seen.allowed);
  finish(Code::kNoAuth);
  client.connection->identity().Add({"sasl", "root"});
  EXPECT_EQ(Outcome(client, reconfig), "-102 0 ");
  EXPECT_TRUE(seen.allowed);
  port.Apply(coord::SetZnodeConfig{"servers\n"});
  finish(Code::kOk);
  EXPECT_EQ(client.Exchange(reconfig),
            ReplyFrame(2, Code::kOk, JuteBytes("servers\nversion=2", port.StatOf("/zookeeper/config"))));
  finish(std::nullopt);
  EXPECT_EQ(Outcome(client, ""), "closed");
}

TEST_F(ZooKeeperSessionTest, CloseSessionMayTakeLongerThanAHandshakeAndIsNotAcknowledgedIfItIsRefused) {
  TestPort port;
  const TestClient client(port, JuteBytes(HandshakeFields(40'000)));
  EXPECT_EQ(Outcome(client, ping), "0 ");
  port.group.drop_proposals = true;
  client.connection->Receive(RequestFrame(Op::kCloseSession));
  port.AdvanceTime(13 * kSecond);
  ASSERT_FALSE(client.connection->closed());
  coord::CommandOutcome refused;
  refused.status = Status::Unavailable("refused");
  client.connection->OnApplied(1, refused);
  EXPECT_EQ(Outcome(client, ""), "closed");
}

TEST_F(ZooKeeperSessionTest, RequestsAfterASilenceCauseOneRenewalAtOnceAndOneAfterTheInterval) {
  TestPort port;
  TestClient client(port);
  port.AdvanceTime(3 * kSecond);
  port.group.proposals = 0;
  client.Exchange(Repeat(10, ping));
  port.AdvanceTime(700 * kMillisecond);
  EXPECT_EQ(port.group.proposals, 1);
  port.AdvanceTime(2 * kSecond);
  EXPECT_EQ(port.group.proposals, 2);
}

TEST_F(ZooKeeperSessionTest, DeadlineTimerThatFiresEarlyDoesNotSpin) {
  TestPort port;
  const TestClient client(port);
  port.clock.now_ns += 6 * kSecond / 16 * 15 - 1;
  port.executor.RunFor(2 * kSecond);
  bool elapsed = false;
  port.executor.After(kMillisecond / 2, [&elapsed] { elapsed = true; });
  port.executor.RunFirst();
  EXPECT_TRUE(elapsed);
  EXPECT_FALSE(client.connection->closed());
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
