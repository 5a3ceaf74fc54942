#include "requests/request.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "env/fake_environment.h"
#include "requests/gate_testing.h"

namespace quorate::requests {
namespace {

constexpr std::size_t kLarge = 1 << 20;

class RequestPathTest : public testing::Test {
 protected:
  struct Sent {
    Request request;
    bool started = false, refused = false;
  };

  Sent& Send(Client& client, unsigned traits, std::size_t bytes = 10, const char* caller = "",
             const char* space = "a") {
    Sent& sent = all.emplace_back();
    sent.request.Begin(client);
    sent.request.Describe(Protocol::kEtcd, "test", traits, nullptr);
    sent.request.space = space;
    sent.request.caller = caller;
    sent.request.start_anyway_after_ns = start_anyway_after_ns;
    sent.request.AddInput(bytes);
    sent.request.on_admission = [this, &sent](bool admitted) {
      (admitted ? sent.started : sent.refused) = true;
      if (admitted) running.push_back(&sent);
    };
    if (sent.request.Admit()) sent.request.on_admission(true);
    return sent;
  }
  void Flood(Client& client, int count, const char* caller = "") {
    for (int i = 0; i < count; ++i) Send(client, kWrite, kLarge, caller);
  }
  void FinishOldest(std::size_t response_bytes = 0) {
    Request& request = running.front()->request;
    running.pop_front();
    request.AddOutput(response_bytes);
    request.Respond(StatusCode::kOk);
    request.End();
    port.executor.RunDue();
  }
  void Pass(int ms) {
    for (int i = 0; i < ms; ++i) {
      clock.now_ns += kMillisecond;
      port.executor.RunFor(kMillisecond);
    }
  }
  int Started() const { return static_cast<int>(std::ranges::count(all, true, &Sent::started)); }

  env::ManualClock clock{kHour, 0};
  TestGate port{clock};
  Client flooder{&port.gate, "192.0.2.1:1"}, same_host{&port.gate, "192.0.2.1:2"}, quiet{&port.gate, "192.0.2.2:1"};
  std::uint64_t start_anyway_after_ns = 0;
  std::list<Sent> all;
  std::list<Sent*> running;
};

TEST_F(RequestPathTest, FloodDelaysNoRenewalSmallWriteReadOrOtherSpace) {
  Flood(flooder, 100);
  EXPECT_LT(Started(), 10);
  EXPECT_TRUE(Send(flooder, kUnlimited).started);
  EXPECT_TRUE(Send(quiet, kWrite).started);
  EXPECT_TRUE(Send(quiet, 0).started);
  EXPECT_TRUE(Send(quiet, kWrite | kUnlimited).started);
  EXPECT_TRUE(Send(quiet, kWrite, kLarge, "", "b").started);
}

TEST_F(RequestPathTest, QuietConnectionGetsTheNextTurn) {
  Flood(flooder, 100);
  const Sent& write = Send(quiet, kWrite, 100'000);
  EXPECT_FALSE(write.started);
  FinishOldest();
  EXPECT_TRUE(write.started);
}

TEST_F(RequestPathTest, WritesInFlightFollowTheDrainRate) {
  for (int i = 0; i < 2'000; ++i) Send(flooder, kWrite, 100'000);
  for (int i = 0; i < 500; ++i) {
    Pass(1);
    FinishOldest();
  }
  EXPECT_NEAR(static_cast<double>(running.size()), 100, 10) << "they drain in 100 ms";
  for (int i = 0; i < 300; ++i) {
    Pass(2);
    FinishOldest();
  }
  EXPECT_NEAR(static_cast<double>(running.size()), 50, 10);
}

TEST_F(RequestPathTest, StalledWritesDoNotCloseTheWindowPermanently) {
  Flood(flooder, 4);
  const Sent& write = Send(quiet, kWrite, kLarge);
  EXPECT_FALSE(write.started);
  Pass(1'010);
  EXPECT_TRUE(write.started);
}

TEST_F(RequestPathTest, RequestWaitsOnlyForTheEarlierWritesOfItsOwnConnection) {
  struct Case {
    const char* name;
    Client& client;
    unsigned traits;
    const char* space;
    bool waits;
  };
  for (const Case& row :
       {Case{"its own release", flooder, kWrite | kUnlimited, "a", true},
        Case{"its own write in another space", flooder, kWrite, "b", true},
        Case{"its own read", flooder, 0, "a", false}, Case{"its own renewal", flooder, kUnlimited, "a", false},
        Case{"a release of the same caller", same_host, kWrite | kUnlimited, "a", false},
        Case{"a small write of the same caller", same_host, kWrite, "a", false}}) {
    Flood(flooder, 40, "ann");
    const Sent& last_write = all.back();
    const Sent& next = Send(row.client, row.traits, 10, "ann", row.space);
    for (; !last_write.started; Pass(3)) {
      ASSERT_EQ(next.started, !row.waits) << row.name;
      FinishOldest();
    }
    EXPECT_TRUE(next.started) << row.name;
    while (!running.empty()) FinishOldest();
  }
}

TEST_F(RequestPathTest, WriteAfterAReleaseDoesNotOvertakeItUnderALimit) {
  port.node.queue.SetLimits({{.space = "a", .requests_per_second = 10}});
  for (int i = 0; i < 5; ++i) Send(flooder, kWrite);
  Sent& unlock = Send(flooder, kWrite | kUnlimited);
  Sent& lock = Send(flooder, kWrite | kWaits);
  Pass(900);
  ASSERT_EQ(running.size(), 7U);
  EXPECT_EQ(running.back(), &lock);
  EXPECT_EQ(*std::next(running.rbegin()), &unlock);
}

TEST_F(RequestPathTest, WritesBehindOneThatKeepsItsPlaceGoOnInOrder) {
  Request& first = Send(flooder, kWrite).request;
  first.KeepPlace();
  std::string order;
  for (const char name : {'b', 'c', 'd'}) {
    Request& later = Send(flooder, kWrite).request;
    ASSERT_FALSE(later.has_turn());
    later.AwaitTurn([&order, &later, name] {
      order += name;
      later.OnProposed();
    });
    if (name == 'c') later.End();
  }
  EXPECT_TRUE(Send(same_host, kWrite).request.has_turn());
  Pass(1);
  EXPECT_EQ(order, "");

  first.OnProposed();
  Pass(1);
  EXPECT_EQ(order, "bd");
  EXPECT_EQ(flooder.queued_bytes(), 0U);
}

TEST_F(RequestPathTest, WritesThatWaitForTheirClientLeaveTheWindowToOtherConnections) {
  Flood(flooder, 4);
  for (Sent* sent : running) sent->request.KeepPlace();
  const Sent& write = Send(same_host, kWrite, kLarge);
  EXPECT_FALSE(write.started);

  running.front()->request.OnWaitingForClient();
  port.executor.RunDue();
  EXPECT_TRUE(write.started);
}

TEST_F(RequestPathTest, HealthChecksPassALimitOnlyWithinTheirAllowance) {
  port.node.queue.SetLimits({{.space = "a", .requests_per_second = 1}});
  for (int i = 0; i < 10; ++i) Send(flooder, 0);
  for (int i = 0; i < 1'000; ++i) Send(same_host, kProbe);
  EXPECT_LT(Started(), 20);
  EXPECT_TRUE(Send(quiet, kProbe).started);
}

TEST_F(RequestPathTest, LimitDelaysAndThenRefusesOnlyWhatItCovers) {
  port.node.queue.SetLimits({{.space = "a", .caller = "ann", .requests_per_second = 100}});
  for (int i = 0; i < 300; ++i) Send(flooder, 0, 10, "ann");
  Pass(900);
  EXPECT_NEAR(Started(), 100, 2);
  EXPECT_FALSE(all.back().refused);
  EXPECT_TRUE(Send(quiet, 0, 10, "bob").started);
  EXPECT_TRUE(Send(quiet, 0, 10, "ann", "b").started);
  EXPECT_TRUE(Send(flooder, kUnlimited, 10, "ann").started);
  EXPECT_TRUE(Send(flooder, kWrite | kUnlimited, 10, "ann").started);
  Pass(110);
  EXPECT_NEAR(static_cast<double>(std::ranges::count(all, true, &Sent::refused)), 190, 2);
}

TEST_F(RequestPathTest, LimitOfASpaceIsSharedAmongCallersWhateverTheirSizesAndConnections) {
  port.node.queue.SetLimits({{.space = "a", .requests_per_second = 100}});
  std::list<Client> connections;
  for (int i = 0; i < 300; ++i) Send(connections.emplace_back(&port.gate, "192.0.2.1:1"), 0);
  Pass(100);
  const Sent& write = Send(quiet, kWrite, 200'000);
  Pass(25);
  EXPECT_TRUE(write.started);
  all.clear();
}

TEST_F(RequestPathTest, ClientWithoutCredentialsDoesNotUseUpTheLimitOfASpace) {
  port.node.queue.SetLimits({{.space = "a", .requests_per_second = 1, .bytes_per_second = 100'000}});
  Send(flooder, kWrite, kLarge).request.Respond(StatusCode::kUnauthenticated);
  EXPECT_TRUE(Send(quiet, 0, 10, "ann").started);
}

TEST_F(RequestPathTest, ByteLimitSpreadsOutLargeReads) {
  port.node.queue.SetLimits({{.space = "a", .bytes_per_second = 10 * kLarge}});
  for (int i = 0; i < 100; ++i) Send(flooder, 0);
  for (int ms = 0; ms < 900; ms += 10) {
    EXPECT_LE(running.size(), 2U);
    while (!running.empty()) FinishOldest(kLarge);
    Pass(10);
  }
  EXPECT_NEAR(Started(), 10, 1);
}

TEST_F(RequestPathTest, RequestThatCannotBeRefusedStartsAfterItsLongestWait) {
  port.node.queue.SetLimits({{.space = "a", .bytes_per_second = 1}});
  start_anyway_after_ns = 2 * kSecond;
  Send(flooder, 0);
  const Sent& second = Send(flooder, 0);
  Pass(1'990);
  EXPECT_FALSE(second.started || second.refused);
  Pass(20);
  EXPECT_TRUE(second.started);
}

TEST_F(RequestPathTest, RemovingALimitStartsItsWaitersAndReportingDelaysNothing) {
  port.node.queue.SetLimits({{.space = "a", .requests_per_second = 1}});
  for (int i = 0; i < 10; ++i) Send(flooder, 0);
  port.node.queue.SetLimits({{.space = "a", .requests_per_second = 1, .report_only = true}});
  Pass(3);
  for (int i = 0; i < 10; ++i) Send(flooder, 0, 10, "late");
  EXPECT_EQ(Started(), 20);
  while (!running.empty()) FinishOldest();
  UsageTables usage;
  port.gate.AddUsage("", &usage);
  EXPECT_EQ(usage.callers.At({"a", Protocol::kEtcd, "late"}).limited, 9);
}

TEST_F(RequestPathTest, RandomLoadKeepsTheOrderOfEachLaneAndLeavesNothingQueued) {
  port.node.queue.SetLimits({{.space = "a", .host = "192.0.2.1", .bytes_per_second = 30 * kLarge}});
  std::mt19937 random(7);
  const std::vector<Client*> clients{&flooder, &same_host, &quiet};
  std::map<const Sent*, int> arrival;
  std::map<std::pair<const Client*, bool>, int> last_started;
  for (int step = 1; step < 12'000; ++step) {
    if (step < 3'000) {
      Sent& sent = Send(*clients[random() % 3], random() % 2 == 0 ? unsigned{kWrite} : 0, kLarge >> (random() % 16));
      arrival[&sent] = step;
      if (!sent.started && random() % 10 == 0) sent.request.End();
    }
    for (auto count = random() % 2; count > 0 && !running.empty(); --count) {
      ASSERT_TRUE(running.front()->request.active()) << "a cancelled request has started";
      int& last = last_started[{&running.front()->request.client(), running.front()->request.Has(kWrite)}];
      ASSERT_LT(last, arrival[running.front()]);
      last = arrival[running.front()];
      FinishOldest();
    }
    Pass(1);
  }
  for (const Client* client : clients) EXPECT_EQ(client->queued_bytes(), 0U);
  EXPECT_GT(Started(), 1'000);
}

TEST_F(RequestPathTest, LogTextIsEscapedAndShortened) {
  Request& request = Send(quiet, 0, 10, "a\" b=\"\n\x1b[2J\xff\xc2\x9b").request;
  request.SetKey(std::string(100'000, 'k'));
  request.SetTraceParent("00-not hexadecimal, but long enough to be a whole header....");
  const std::string line = request.ToString();
  EXPECT_NE(line.find(R"(caller="a\x22 b=\x22\x0a\x1b[2J\xff\xc2\x9b")"), std::string::npos) << line;
  EXPECT_EQ(line.find("trace"), std::string::npos);
  EXPECT_LT(line.size(), 400U);
}

}  // namespace
}  // namespace quorate::requests
