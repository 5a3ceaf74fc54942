#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes/catalog_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulClusterRoutesTest, JoinSucceedsOnlyForTheAddressOfAKnownMember) {
  TestApi server;
  server.api.group().members = [] { return std::vector<Member>{{host::kSelf, "n1", "h1", 2380}}; };
  ExpectResponses(server, {{"PUT agent/join/h1", "", "200 "}, {"PUT agent/join/h1:2380", "", "200 "}});
  for (const char* line : {"PUT agent/join/h2", "PUT agent/join/h1:1"})
    EXPECT_EQ(server.RoundTrip(line).status, 501) << line;
}

TEST(ConsulClusterRoutesTest, ForceLeaveRemovesOnlyAFailedAgentAndNeedsOperatorWrite) {
  TestApi server;
  for (const char* status : {kPassing, kCritical}) {
    server.Apply({Op(Verb::kSet, Node{.name = status, .address = "h"}),
                  Op(Verb::kSet, Check{.node = status, .id = kSerfHealth, .status = status, .run_by_agent = true})});
  }
  ExpectResponses(server, {{"PUT agent/force-leave/critical", "", "403 Permission denied"}},
                  AddTokenWithRules(server, "reader", R"(operator = "read")"));
  ExpectResponses(server, {{"PUT agent/force-leave/passing", "", "200 "},
                           {"PUT agent/force-leave/critical", "", "200 "},
                           {"PUT agent/force-leave/none", "", "500 agent: No node found with name 'none'"}});
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET agent/members"), "Name"), Strings{"passing"});
}

// The local member n1 leads. The voter n3 is down, n4 is a learner, and the node "host" runs an agent.
class ConsulClusterApiTest : public ConsulCatalogFixture {
 protected:
  ConsulClusterApiTest()
      : ConsulCatalogFixture([](Options& options, ApiContext&) { options.can_remove_members = true; }) {
    server.api.group().members = [this] { return members; };
    server.member.group.members.voters = {host::kSelf};  // A removal completes only once the member no longer votes.
    Set(Node{"host", "host-id", "h5"}, Node{"external"},
        Check{.node = "host", .id = kSerfHealth, .status = kPassing, .run_by_agent = true});
  }

  std::vector<Member> members{{host::kSelf, "n1", "h1", 1},
                              {ReplicaId(2), "n2", "::2", 2},
                              {ReplicaId(3), "n3", "h3", 3, /*voter=*/true, /*alive=*/false},
                              {ReplicaId(4), "n4", "h4", 4, /*voter=*/false}};
};

TEST_F(ConsulClusterApiTest, StatusAndDatacentersNeedNeitherALeaderNorAKnownToken) {
  secret = "unknown";
  server.member.group.current_status.leadership.leader = ReplicaId(2);
  EXPECT_EQ(Select("status/leader"), "[::2]:2");
  LoseLeader();
  Expect({{"GET status/leader", "", R"(200 "")"},
          {"GET status/peers", "", R"(200 ["h1:1","[::2]:2","h3:3"])"},
          {"GET catalog/datacenters", "", R"(200 ["dc1"])"},
          {"GET coordinate/datacenters", "", R"(200 [{"Datacenter":"dc1","AreaID":"wan",...)"}});
  EXPECT_EQ(Select("coordinate/datacenters", {"Coordinates", "Node"}), "n1 n2 n3 n4");
}

TEST_F(ConsulClusterApiTest, LeaderIsNotReportedBeforeTheBuiltinRecordsExist) {
  Api starting(server.api.options(), static_cast<const ApiContext&>(server.api.group()));
  net::HttpRequest request{"GET", "/v1/status/leader", ""};
  TestExchange exchange;
  exchange.handler = starting.OpenHttp(request, exchange);
  EXPECT_EQ(StatusAndBody(exchange.result.value()), R"(200 "")");
}

TEST_F(ConsulClusterApiTest, MemberListHasTheReadableServersAndAgents) {
  EXPECT_EQ(Select("agent/members", {"Addr"}), "127.0.0.1 ::2 h3 h4 h5");
  EXPECT_EQ(Select("agent/members", {"Status"}), "1 1 4 1 1");
  EXPECT_EQ(Select("agent/members?wan=1", {"Name"}), "n1.dc1 n2.dc1 n3.dc1 n4.dc1");
  UseRules("node n2 {policy=read} node host {policy=read}");
  Expect({{"GET agent/members", "",
           R"(200 [{"Name":"n2","Addr":"::2","Port":2,"Tags":{"build":"1.8.7:quorate","dc":"dc1","id":")" +
               NodeIdOf("n2") +
               R"(","port":"2","role":"consul","segment":"","vsn":"2"},"Status":1,"ProtocolMin":1,"ProtocolMax":5,)"
               R"("ProtocolCur":2,"DelegateMin":2,"DelegateMax":5,"DelegateCur":4},)"
               R"({"Name":"host",..."id":"host-id","port":"0","role":"node",...}])"}});
  UseRules("");
  Expect({{"GET agent/members", "", "200 []"}});
}

TEST_F(ConsulClusterApiTest, SelfDescribesTheLocalMemberAndItsRole) {
  Expect({{"GET agent/self", "",
           R"(200 {"Config":{"Datacenter":"dc1","NodeName":"n1",..."Server":true},"DebugConfig":{..."ServerMode":true,)"
           R"("ACLsEnabled":true,"ACLDefaultPolicy":"deny","AdvertiseAddrLAN":"127.0.0.1","ConnectEnabled":false,)"
           R"("SerfAdvertiseAddrLAN":"tcp://h1:1","KVMaxValueSize":524288,"PrimaryDatacenter":"dc1",)"
           R"("SessionTTLMin":"10s"},"Coord":{...},"Member":{"Name":"n1",...},"Stats":{"build":{...},"consul":{)"
           R"("acl":"enabled","known_datacenters":"1","leader":"true","leader_addr":"h1:1","server":"true"},)"
           R"("raft":{..."state":"Leader","term":"0"}},"Meta":{"consul-network-segment":""}})"}});
  EXPECT_EQ(Select("agent/self", {"Stats", "raft", "AppliedIndex"}), std::to_string(server.member.machine->revision()));
  server.member.group.current_status.leadership.leader = ReplicaId(2);
  Expect({{"GET agent/self", "", R"(200 ..."leader":"false","leader_addr":"[::2]:2"..."state":"Follower"...)"}});
}

TEST_F(ConsulClusterApiTest, SelfOfAnAgentIsNeitherAServerNorTheLeader) {
  LoseLeader();
  for (const char* node : {"host", "unregistered"}) {
    EXPECT_PRED2(
        MatchesWithGaps, Forward(node, "GET", "agent/self"),
        R"(200 ..."Server":false..."ServerMode":false..."leader":"false","leader_addr":"","server":"false"...)");
  }
}

TEST(ConsulClusterRoutesTest, SelfAndAutopilotReportTheConfiguredSettings) {
  TestApi server([](Options& options, ApiContext&) {
    options.acl = {};
    options.lan_port = 8301;
    options.removes_dead_members = true;
  });
  ExpectResponses(
      server, {{"GET agent/self", "", R"(200 ..."ACLDefaultPolicy":"allow"..."Port":8301,..."acl":"disabled"...)"},
               {"GET operator/autopilot/configuration", "",
                R"(200 {"CleanupDeadServers":true,"LastContactThreshold":"0s","MaxTrailingLogs":1000,"MinQuorum":0,)"
                R"("ServerStabilizationTime":"0s","RedundancyZoneTag":"","DisableUpgradeMigration":false,)"
                R"("UpgradeVersionTag":"","CreateIndex":1,"ModifyIndex":1})"},
               {"GET acl/other", "", "401 ACL support disabled"}});
}

TEST_F(ConsulClusterApiTest, ReadsAndWritesNeedTheMatchingAgentOrOperatorRight) {
  members[2].alive = true;
  for (const char* target : {"agent/self", "agent/metrics", "operator/raft/configuration", "operator/autopilot/health",
                             "operator/autopilot/configuration", "operator/autopilot/state"}) {
    const bool of_agent = target[0] == 'a';
    UseRules("agent n1 {policy=read}");
    EXPECT_EQ(Get(target).status, of_agent ? 200 : 403) << target;
    UseRules("operator=read");
    EXPECT_EQ(Get(target).status, of_agent ? 403 : 200) << target;
  }
  for (const char* line :
       {"PUT agent/reload", "PUT agent/join/h5", "PUT agent/token/agent", "DELETE operator/raft/peer?address=h3:3"}) {
    UseRules("agent n1 {policy=read} operator=read");
    Expect({{line, "{}", kForbidden}});
    UseRules("agent n1 {policy=write} operator=write");
    Expect({{line, "{}", "200 "}});
  }
}

TEST_F(ConsulClusterApiTest, MetricsAreServedAsPrometheusTextOrAsJson) {
  server.api.group().metrics = [] { return std::string("a{node=\"n1\"} 1\n"); };
  Expect({{"GET agent/metrics?format=prometheus", "", "200 a{node=\"n1\"} 1\n...\nconsul_autopilot_healthy 0\n..."},
          {"GET agent/metrics", "",
           R"(200 {"Timestamp":"...","Gauges":[{"Name":"a","Labels":{"node":"n1"},"Value":1},...)"
           R"({"Name":"consul.server.isLeader","Labels":{},"Value":1}],)"
           R"("Points":[],"Counters":[],"Samples":[]})"}});
}

TEST_F(ConsulClusterApiTest, OnlyTheDefaultTokenSetOnTheMemberItselfAppliesToRequestsWithoutAToken) {
  const std::string body = R"({"Token":"master"})";
  const auto status_without_token = [this] { return server.RoundTrip("GET agent/self", "", "").status; };
  Expect({{"PUT agent/token/replication", body, "200 "},
          {"PUT agent/token/acl_agent_master_token", body, "200 "},
          {"PUT agent/token/dns", body, "501 ..."},
          {"PUT agent/token/other", body, R"(404 Token "other" is unknown)"},
          {"PUT agent/token/default", R"({"Token":1})", kUndecodable}});
  EXPECT_EQ(Forward("host", "PUT", "agent/token/default", body), "200 ");
  EXPECT_EQ(Forward("host", "PUT", "agent/token/dns", body), "200 ");
  EXPECT_EQ(status_without_token(), 403);
  Expect({{"PUT agent/token/default", body, "200 "}});
  EXPECT_EQ(status_without_token(), 200);
  Expect({{"PUT agent/token/acl_token", "{}", "200 "}});
  EXPECT_EQ(status_without_token(), 403);
}

TEST_F(ConsulClusterApiTest, ForceLeaveRemovesAMemberOnlyIfItIsDown) {
  Expect({{"PUT agent/force-leave/n2", "", "200 "}, {"PUT agent/force-leave/n3", "", "200 "}});
  EXPECT_EQ(server.member.machine->removed_members(), std::vector{ReplicaId(3)});
}

TEST_F(ConsulClusterApiTest, PeerIsRemovedByEitherItsIdOrItsAddressButNotFromASpace) {
  const std::string line = "DELETE operator/raft/peer?";
  Expect({{line, "", "400 Bad request: Must specify either..."},
          {line + "id=a&address=b", "", "400 Bad request: Must specify only one..."},
          {line + "id=h3:3", "", R"(500 id "h3:3" was not found in the Raft configuration)"},
          {line + "address=h3", "", R"(500 address "h3" was not found in the Raft configuration)"},
          {line + "id=" + NodeIdOf("n2"), "", "200 "}});
  EXPECT_EQ(server.member.machine->removed_members(), std::vector{ReplicaId(2)});
  TestApi space;
  space.api.group().members = server.api.group().members;
  ExpectResponses(space, {{line + "address=h3:3", "", "501 ...placed by the cluster"}});
}

TEST_F(ConsulClusterApiTest, OperatorListsMarkTheLeaderTheVotersAndTheFailedMembers) {
  for (const char* target : {"operator/raft/configuration", "operator/autopilot/health"}) {
    EXPECT_EQ(Select(target, {"Servers", "Address"}), "h1:1 [::2]:2 h3:3 h4:4");
    EXPECT_EQ(Select(target, {"Servers", "Leader"}), "true false false false");
    EXPECT_EQ(Select(target, {"Servers", "Voter"}), "true true true false");
  }
  EXPECT_EQ(Select("operator/raft/configuration", {"Index"}), "0");
  EXPECT_EQ(Select("operator/autopilot/health", {"Servers", "SerfStatus"}), "alive alive failed alive");
}

TEST_F(ConsulClusterApiTest, FailureToleranceIsTheNumberOfLiveVotersBeyondTheQuorum) {
  const std::string line = "GET operator/autopilot/health";
  Expect({{line, "", R"(429 {"Healthy":false,"FailureTolerance":0,...)"}});
  members[1].alive = false;
  Expect({{line, "", R"(429 {"Healthy":false,"FailureTolerance":0,...)"}});
  members[1].alive = members[2].alive = true;
  Expect({{line, "", R"(200 {"Healthy":true,"FailureTolerance":1,...)"}});
  members[3].staging = true;
  Expect({{line, "", R"(429 {"Healthy":false,"FailureTolerance":1,...)"}});
  members[3].staging = false;
  members[3].voter = true;
  Expect({{line, "", R"(200 {"Healthy":true,"FailureTolerance":1,...)"}});
}

TEST_F(ConsulClusterApiTest, UnsupportedRouteIsRefusedEvenWithoutALeader) {
  LoseLeader();
  for (const char* line : {"GET connect/ca/roots", "PUT operator/autopilot/configuration", "GET acl/other"})
    Expect({{line, "", "501 ...this part of Consul is not here..."}});
}

}  // namespace
}  // namespace quorate::frontend::consul
