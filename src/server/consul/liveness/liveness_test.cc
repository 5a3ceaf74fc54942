// Tests the timing rules of MemberMonitor, AgentMonitor and AgentReaper in simulated time. The local member is n1.
#include <gtest/gtest.h>

#include <optional>

#include "frontend/consul/agent_identity.h"
#include "frontend/consul/api_testing.h"
#include "server/consul/liveness/agent_monitor.h"
#include "server/consul/liveness/agent_reaper.h"
#include "server/consul/liveness/member_monitor.h"

namespace quorate::server::consul {
namespace {

namespace state = coord::consul;
using state::Verb;

class LivenessTest : public ::testing::Test {
 protected:
  LivenessTest() {
    options_.node = "n1";
    options_.end_sessions_of_dead_members = true;
    for (const std::string name : {"n1", "n2", "n3"}) {
      peers_.push_back({ReplicaId(peers_.size() + 1), name});
      Apply({Op(Verb::kSet, state::Note{"running/" + name})});
    }
    Apply({Op(Verb::kSet, state::Node{"n3", frontend::consul::NodeIdOf("n3"), "192.0.2.3"}),
           Op(Verb::kSet, state::Service{"n3", "consul", "consul"}), Op(Verb::kSet, state::Service{"n3", "web", "web"}),
           Op(Verb::kSet, state::Check{"n3", state::kSerfHealth, "", state::kPassing}),
           Op(Verb::kSet, state::Session{.id = "s", .node = "n3", .node_checks = {state::kSerfHealth}})});
    Restart();
  }

  // Discards what the member has counted.
  void Restart() {
    group_.emplace(frontend::consul::ApiContext(fixture_.api.group()));
    const auto caught_up = [this] { return caught_up_; };
    monitor_.emplace(options_, *group_, MemberMonitor::Hooks{caught_up, [this] { return peers_; }});
    reaper_.emplace(kReapSeconds * kSecond, *group_, caught_up);
  }
  void Apply(const state::Operations& operations) { ASSERT_TRUE(fixture_.Apply(operations).failures.empty()); }
  void Pass(std::uint64_t seconds) { fixture_.member.executor.RunFor(seconds * kSecond); }
  void Elect(std::uint64_t leader) {
    consensus::Leadership& leadership = fixture_.member.group.current_status.leadership;
    leadership.leader = ReplicaId(leader);
    ++leadership.ballot.number;
  }
  bool WebFails() const { return fixture_.store().Find<state::Check>(state::NodeScopedKey("n3", "_member_host:web")); }
  bool HasSession() const { return fixture_.store().Find<state::Session>("s") != nullptr; }
  bool HasNode(const char* name) const { return fixture_.store().Find<state::Node>(name) != nullptr; }
  void SetAgent(const char* name, const char* status, std::uint64_t ttl_ns = kSecond, bool run_by_agent = true) {
    Apply({Op(Verb::kSet, state::Node{name}), Op(Verb::kSet, state::Check{.node = name,
                                                                          .id = state::kSerfHealth,
                                                                          .status = status,
                                                                          .definition = {.ttl_ns = ttl_ns},
                                                                          .run_by_agent = run_by_agent})});
  }

  static constexpr std::uint64_t kReapSeconds = 1'000;
  frontend::consul::TestApi fixture_;
  frontend::consul::Options options_;
  std::vector<MemberMonitor::Peer> peers_;
  bool caught_up_ = true;
  std::optional<frontend::consul::GroupClient> group_;
  std::optional<MemberMonitor> monitor_;
  std::optional<AgentReaper> reaper_;
};

TEST_F(LivenessTest, MemberFailsAfterFifteenSecondsWithoutFrames) {
  peers_[2].connected = false;
  Pass(14);
  EXPECT_TRUE(!WebFails() && HasSession());
  Pass(2);
  EXPECT_TRUE(WebFails() && !HasSession());
  peers_[2].connected = true;
  Pass(1);
  EXPECT_FALSE(WebFails());
}

TEST_F(LivenessTest, MemberWithoutRunningNoteFailsAfterFiveMinutes) {
  Apply({Op(Verb::kDelete, state::Note{"running/n3"})});
  peers_[2].connected = false;
  Pass(299);
  EXPECT_TRUE(!WebFails() && HasSession());
  Pass(2);
  EXPECT_TRUE(WebFails() && !HasSession());
}

TEST_F(LivenessTest, AfterCleanStopOfClusterUnheardMemberGetsLongTimeoutDespiteItsNote) {
  Pass(1);
  Apply({Op(Verb::kDelete, state::Note{"running/n1"})});
  peers_[2].connected = false;
  Restart();
  Pass(299);
  EXPECT_FALSE(WebFails());
  Pass(2);
  EXPECT_TRUE(WebFails());
}

TEST_F(LivenessTest, TimeWithoutLeaderDoesNotCountAsSilence) {
  Pass(20);
  peers_[2].connected = caught_up_ = false;
  Pass(100);
  caught_up_ = true;
  Pass(14);
  EXPECT_FALSE(WebFails());
  Pass(2);
  EXPECT_TRUE(WebFails());
}

TEST_F(LivenessTest, LeaderThatWasCutOffWaitsForItsLinksToReturn) {
  Pass(20);
  peers_[1].connected = peers_[2].connected = false;
  Pass(100);
  peers_[1].connected = true;
  Pass(9);
  peers_[2].connected = true;
  Pass(20);
  EXPECT_TRUE(HasSession());
}

TEST_F(LivenessTest, NewLeaderKeepsItsCountButWaitsTenSeconds) {
  Elect(2);
  peers_[2].connected = false;
  Pass(100);
  Elect(1);
  Pass(9);
  EXPECT_FALSE(WebFails());
  Pass(2);
  EXPECT_TRUE(WebFails());
  Restart();
  Pass(5);
  EXPECT_TRUE(WebFails());
}

TEST_F(LivenessTest, RemovedMemberLosesItsNodeAtOnceEvenIfTheLeaderChanges) {
  Elect(2);
  Pass(1);
  peers_.pop_back();
  Pass(5);
  EXPECT_TRUE(HasSession());
  Elect(1);
  Pass(3);
  EXPECT_TRUE(!HasSession() && !HasNode("n3"));
}

TEST_F(LivenessTest, ByDefaultRemovedMemberKeepsItsSessionsAndARenamedOneFailsNothing) {
  options_.end_sessions_of_dead_members = false;
  Pass(1);
  peers_[2].name = "renamed";
  Pass(20);
  EXPECT_FALSE(WebFails());
  peers_[2].name = "n3";
  Pass(1);
  peers_.pop_back();
  Pass(14);
  EXPECT_FALSE(WebFails());
  Pass(3);
  EXPECT_TRUE(WebFails() && HasSession());
}

TEST_F(LivenessTest, InstanceWithAnotherAddressFailsIfTheDeadHostRanItsCheck) {
  Apply({Op(Verb::kSet, state::Service{.node = "n3", .id = "web", .name = "web", .address = "192.0.2.9"})});
  peers_[2].connected = false;
  Pass(20);
  EXPECT_FALSE(WebFails());
  Apply({Op(Verb::kSet, state::Check{.node = "n3", .id = "up", .service_id = "web", .run_by_agent = true})});
  Pass(1);
  EXPECT_TRUE(WebFails());
}

TEST_F(LivenessTest, OnlyDeadAgentsAreReaped) {
  SetAgent("dead", state::kCritical);
  SetAgent("alive", state::kPassing, 10 * kReapSeconds * kSecond);
  SetAgent("external", state::kCritical, kSecond, /*run_by_agent=*/false);
  SetAgent("imported", state::kCritical, /*ttl_ns=*/0);
  SetAgent("n3", state::kCritical);
  Pass(kReapSeconds - 1);
  EXPECT_TRUE(HasNode("dead"));
  Pass(40);
  EXPECT_FALSE(HasNode("dead"));
  EXPECT_TRUE(HasNode("alive") && HasNode("external") && HasNode("imported") && HasNode("n3"));
  EXPECT_TRUE(fixture_.store().All<state::Note>("outage/").empty());
}

TEST_F(LivenessTest, AgentThatReturnsBetweenTwoTicksStartsANewOutage) {
  SetAgent("host", state::kCritical);
  Pass(kReapSeconds - 100);
  SetAgent("host", state::kPassing);
  SetAgent("host", state::kCritical);
  Pass(kReapSeconds - 1);
  EXPECT_TRUE(HasNode("host"));
}

TEST_F(LivenessTest, LeaderChangesAndRestartsNeitherHastenNorPreventReaping) {
  SetAgent("host", state::kCritical);
  for (int round = 0; round < 9; ++round) {
    Elect(2);
    Pass(50);
    Elect(1);
    Pass(61);
    Restart();
  }
  EXPECT_TRUE(HasNode("host"));
  Pass(200);
  EXPECT_FALSE(HasNode("host"));
}

TEST_F(LivenessTest, EveryInstanceOfAConsulServerFailsWithIt) {
  options_.lan_port = 8301;
  Apply({Op(Verb::kSet, state::Service{.node = "n3", .id = "web", .name = "web", .address = "192.0.2.9"})});
  peers_[2].connected = false;
  Pass(16);
  EXPECT_TRUE(WebFails());
}

class AgentMonitorTest : public LivenessTest {
 protected:
  AgentMonitorTest() {
    Apply({Op(Verb::kSet, state::Node{"Host"}),
           Op(Verb::kSet, frontend::consul::MakeMonitoredCheck({"Host"}, "secret", 10 * kSecond))});
  }
  bool HostFails() const {
    return fixture_.store().Find<state::Check>(state::NodeScopedKey("host", state::kSerfHealth))->status ==
           state::kCritical;
  }

  std::vector<std::pair<state::Strings, AgentMonitor::Done>> sent_;
  AgentMonitor agents_{frontend::consul::ApiContext(fixture_.api.group()),
                       [this](ReplicaId, const state::Strings& keys, const AgentMonitor::Done& done) {
                         sent_.emplace_back(keys, done);
                       }};
};

TEST_F(AgentMonitorTest, HeartbeatsWriteNothingAndSilentAgentFailsAndIsReaped) {
  Pass(1);
  const LogIndex applied = fixture_.member.machine->applied();
  for (int round = 0; round < 5; ++round) {
    EXPECT_TRUE(agents_.Receive({"host", "unknown"}));
    Pass(9);
  }
  EXPECT_EQ(fixture_.member.machine->applied(), applied);
  Apply({Op(Verb::kSet, state::Check{"n3", "unrelated"})});
  Pass(2);
  EXPECT_TRUE(HostFails());
  Pass(kReapSeconds + 40);
  EXPECT_FALSE(HasNode("host"));
}

TEST_F(AgentMonitorTest, EachElectionGivesTheAgentsTheirWholeTimeout) {
  Pass(9);
  Elect(1);
  Pass(9);
  Elect(2);
  Pass(100);
  Elect(1);
  Pass(9);
  EXPECT_FALSE(HostFails());
  Pass(2);
  EXPECT_TRUE(HostFails());
}

TEST_F(AgentMonitorTest, AgentsThatAreLateTogetherGetMoreTimeButADeadOneFailsWithinThirtySeconds) {
  const state::Strings others = frontend::consul::Numbered(200, "other-#");
  for (const std::string& name : others) {
    Apply({Op(Verb::kSet, state::Node{name}),
           Op(Verb::kSet, frontend::consul::MakeMonitoredCheck({name}, "secret", 10 * kSecond))});
  }
  const auto failures = [this] {
    const auto critical = fixture_.store().Lookup<state::Check>(state::By::kStatus, state::kCritical);
    return std::ranges::count_if(std::ranges::subrange(critical.bounds.first, critical.bounds.second),
                                 [](const auto& entry) { return entry.first.contains("other-"); });
  };
  Pass(24);
  EXPECT_FALSE(HostFails());
  EXPECT_TRUE(agents_.Receive(others));
  Pass(5);
  EXPECT_TRUE(HostFails());
  EXPECT_EQ(failures(), 0);

  Pass(22);  // The extra time ends even if all agents stay silent.
  EXPECT_EQ(failures(), 200);
}

TEST_F(AgentMonitorTest, FollowerBatchesHeartbeatsAndReportsTheLeadersReply) {
  Elect(2);
  EXPECT_FALSE(agents_.Receive({"host"}));
  std::string results;
  for (const char* key : {"a", "b", "c"}) agents_.Deliver(key, [&results](bool ok) { results += ok ? '+' : '-'; });
  Pass(1);
  ASSERT_EQ(sent_.size(), 2U);
  EXPECT_EQ(sent_[1].first, (state::Strings{"b", "c"}));
  sent_[0].second(false);
  sent_[1].second(true);
  EXPECT_EQ(results, "-++");
}

}  // namespace
}  // namespace quorate::server::consul
