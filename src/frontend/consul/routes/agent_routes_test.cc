#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "base/time_units.h"
#include "frontend/consul/call.h"
#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes/catalog_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulAgentRoutesTest, RecordsOfANodeOmitTheTargetsOfHiddenChecksOnly) {
  TestApi server;
  const CheckDefinition full{
      .http = "h", .method = "PUT", .body = "b", .header = {{"K", "v"}}, .tcp = "t", .grpc = "g", .interval_ns = 1};
  server.Apply({Op(Verb::kSet, Check{.node = "n1", .id = "hidden", .definition = full, .definition_hidden = true}),
                Op(Verb::kSet, Check{.node = "n1", .id = "shown", .definition = full})});
  const net::HttpResponse response = server.RoundTrip("GET internal/agent/records");
  Input in(response.body);
  std::map<std::string, CheckDefinition> definitions;
  for (const Value& item : in["Checks"].Items()) {
    const Check check = Unpack<Check>({RecordKind::kCheck, item.Base64()}).value();
    definitions[check.id] = check.definition;
  }
  EXPECT_EQ(definitions, (decltype(definitions){{"hidden", {.method = "PUT", .interval_ns = 1}}, {"shown", full}}));
  EXPECT_EQ(in["Services"].raw(), "[]");
  ExpectResponses(server, {{"GET internal/agent/records", "", "403 Permission denied"}},
                  AddTokenWithRules(server, "reader", R"(node "n1" { policy = "read" })"));
}

TEST(ConsulAgentRoutesTest, InvalidCheckDefinitionIsRefused) {
  TestApi server;
  const auto refused = [](const std::string& fields, const std::string& reason) {
    return ExpectedResponse{"PUT agent/check/register", R"({"Name":"c",)" + fields + "}",
                            "400 Invalid check: " + reason};
  };
  ExpectResponses(server,
                  {refused(R"("TTL":"1s","Interval":"1s")", "Interval and TTL cannot both be specified"),
                   refused(R"("GRPC":"g")", "Interval must be > 0 for Script, HTTP, or TCP checks"),
                   refused(R"("TCP":"t","Interval":"1s","AliasNode":"n")", "Interval cannot be set for Alias checks"),
                   refused(R"("TTL":"1s","AliasService":"s")", "TTL must be not be set for Alias checks"),
                   refused(R"("TTL":"1s","OutputMaxSize":-1)", "MaxOutputMaxSize must be positive")});
}

TEST(ConsulAgentRoutesTest, RegistrationWithMoreThan1024ChecksIsRefused) {
  TestApi server;
  const auto service = [](std::size_t checks) {
    return R"({"Name":"s","Checks":[)" + Repeated(checks, R"({"TTL":"1h"})") + "]}";
  };
  const std::string line = "PUT agent/service/register";
  ExpectResponses(server,
                  {{line, service(1'025), "400 Request decode failed: one request registers at most 1024 checks"},
                   {line, service(1'024), "200 "}});
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET health/checks/s"), "CheckID").size(), 1'024U);
}

TEST(ConsulAgentRoutesTest, ReportOnACheckWithoutTtlIsWrittenOnlyIfItChangesTheCheck) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Check{.node = "n1", .id = "c", .status = kCritical, .run_by_agent = true})});
  const int proposals = server.member.group.proposals;
  for (const char* line : {"PUT agent/check/fail/c", "PUT agent/check/pass/c", "PUT agent/check/pass/c"})
    ExpectResponses(server, {{line, "", "200 "}});
  EXPECT_EQ(server.member.group.proposals, proposals + 1);
  EXPECT_EQ(server.store().Find<Check>(NodeScopedKey("n1", "c"))->status, kPassing);
}

// The local member is n1. The members n2 and n3 are in the catalog too.
class ConsulAgentApiTest : public ConsulCatalogFixture {
 protected:
  static constexpr char kRegisterService[] = "PUT agent/service/register";
  static constexpr char kRegisterCheck[] = "PUT agent/check/register";

  ConsulAgentApiTest() {
    for (const char* name : {"n2", "n3"}) Set(Node{name, "", name}, Service{name, kConsulService, kConsulService});
  }
  static Check TtlCheck(const std::string& id, const std::string& service_id = {}, const std::string& node = "n1") {
    return {.node = node, .id = id, .status = kPassing, .service_id = service_id, .definition = {.ttl_ns = kTtlNs}};
  }
  std::string StatusAndOutput(const std::string& id) const {
    const auto check = Stored<Check>(id);
    return check.status + " " + check.output;
  }
  static std::string TimerOf(const std::string& id) { return TimerName(TimerKind::kCheck, NodeScopedKey("n1", id)); }
  std::uint64_t DueNs(const std::string& id) const {
    const Timer* timer = server.store().Find<Timer>(TimerOf(id));
    return timer == nullptr ? 0 : timer->due_ns;
  }

  static constexpr std::uint64_t kTtlNs = 60 * kSecond;
};

TEST_F(ConsulAgentApiTest, RecordOfAnotherMemberIsFoundOnlyIfItIsUniqueAndHasItsOwnIdOrAddress) {
  Set(Service{"n2", "own-id", "web"}, Service{"n2", "own-address", "own-address", {}, "far"},
      Service{"n2", "plain", "plain"}, Service{"n2", "on-host", "on-host", {}, "n2"}, Service{"n2", "twice", "web"},
      Service{"n3", "twice", "web"}, Service{"n1", "local", "here"}, Service{"n2", "local", "there"}, Node{"host"},
      Service{"host", "no-member", "web"}, TtlCheck("a", "own-id", "n2"), TtlCheck("b", "plain", "n2"),
      TtlCheck("c", "", "n2"));
  EXPECT_EQ(Select("agent/service/own-id", {"Service"}), "web");
  EXPECT_EQ(Select("agent/service/own-address", {"Address"}), "far");
  EXPECT_EQ(Select("agent/service/local", {"Service"}), "here");
  for (const std::string id : {"plain", "on-host", "twice", "no-member"})
    Expect({{"GET agent/service/" + id, "", "404 unknown service ID: " + id}});
  EXPECT_EQ(Forward("host", "GET", "agent/service/own-id"), "404 unknown service ID: own-id");
  for (const std::string id : {"a", "b", "c"}) Expect({{"PUT agent/check/deregister/" + id, "", "200 "}});
  EXPECT_EQ(Select("health/node/n2", {"CheckID"}), "b c");
}

TEST_F(ConsulAgentApiTest, RegistrationUpdatesTheInstanceOnAnotherMemberOnlyIfItHasTheSameRoutableAddressAndPort) {
  for (const auto& [stored_address, stored_port, address, node] : {std::tuple{"far", 80, "far", "n2"},
                                                                   {"far", 81, "far", "n1"},
                                                                   {"far", 80, "other", "n1"},
                                                                   {"", 80, "", "n1"},
                                                                   {"127.0.0.2", 80, "127.0.0.2", "n1"},
                                                                   {"localhost", 80, "localhost", "n1"}}) {
    Set(Service{"n2", "w", "web", {}, stored_address, stored_port});
    std::string body = R"({"ID":"w","Name":"web","Port":80,"Check":{"TTL":"1h"},"Address":")";
    Expect({{kRegisterService, body.append(address).append("\"}"), "200 "}});
    EXPECT_EQ(Select("health/checks/web", {"Node"}), node) << address;
    Expect({{"PUT agent/service/deregister/w", "", "200 "}, {"GET health/checks/web", "", "200 []"}});
  }
}

TEST_F(ConsulAgentApiTest, RegistrationDeletesOtherChecksOfTheServiceOnlyIfAskedToReplaceThem) {
  for (const auto& [query, checks] : {std::tuple{"", "kept old"},
                                      {"?replace-existing-checks=false", "kept old"},
                                      {"?replace-existing-checks", "kept"},
                                      {"?replace-existing-checks=True", "kept"}}) {
    Set(Service{"n1", "web", "web"}, TtlCheck("kept", "web"), TtlCheck("old", "web"));
    Expect({{std::string(kRegisterService) + query, R"({"Name":"web","Check":{"ID":"kept","TTL":"1h"}})", "200 "}});
    EXPECT_EQ(Select("agent/checks"), checks) << query;
    EXPECT_EQ(Stored<Check>("kept").status, kPassing);
  }
}

TEST_F(ConsulAgentApiTest, CheckIsRegisteredOnTheNodeOfItsService) {
  Set(Service{"n2", "w", "web"});
  Expect({{kRegisterCheck, R"({"Name":"a","TTL":"1h"})", "200 "},
          {kRegisterCheck, R"({"Name":"b","TTL":"1h","ServiceID":"w"})", "200 "},
          {kRegisterCheck, R"({"Name":"c","TTL":"1h","ServiceID":"x"})", R"(500 ServiceID "x" does not exist)"}});
  EXPECT_EQ(Select("health/state/critical", {"Node"}), "n1 n2");
  EXPECT_FALSE(Stored<Check>("a").run_by_agent);
}

TEST_F(ConsulAgentApiTest, DeregistrationDelayIsRaisedToTheMinimumUnlessItIsZero) {
  for (const auto& [delay, seconds] : {std::tuple{"0s", 0U}, {"1ns", 60U}, {"61s", 61U}}) {
    std::string body = R"({"Name":"c","TTL":"1h","DeregisterCriticalServiceAfter":")";
    Expect({{kRegisterCheck, body.append(delay).append("\"}"), "200 "}});
    EXPECT_EQ(Stored<Check>("c").definition.deregister_after_ns, seconds * kSecond);
  }
}

TEST_F(ConsulAgentApiTest, ScriptCheckIsAcceptedOnlyFromTheFilesOfAnAgentAndItsCommandIsNotStored) {
  const std::string script = R"({"Name":"s","Args":["true"],"Interval":"1s"})";
  Expect({{"PUT agent/check/register?local-scripts", script, "400 ...quorate runs no scripts..."},
          {kRegisterCheck, R"({"Name":"h","HTTP":"h","Interval":"1s","Header":{"K":["v"]}})", "200 "}});
  EXPECT_EQ(Forward("n2", "PUT", "agent/check/register", script).substr(0, 3), "400");
  EXPECT_EQ(Forward("n2", "PUT", "agent/check/register?local-scripts", script), "200 ");
  EXPECT_TRUE(Stored<Check>("s", "n2").run_by_agent);
  EXPECT_TRUE(Stored<Check>("s", "n2").definition.header.empty());
  EXPECT_EQ(Stored<Check>("h").definition.header.size(), 1U);
}

TEST_F(ConsulAgentApiTest, WriteWithoutTheRightToChangeTheRecordIsDeniedAndNotProposed) {
  Set(Service{"n1", "d", "db"}, TtlCheck("of-db", "d"), TtlCheck("of-node"));
  UseRules("service web {policy=write} service db {policy=read} node n1 {policy=read}");
  const std::string no_service = "403 Permission denied: Missing service:write on db";
  const std::string no_node = "403 Permission denied: Missing node:write on n1";
  const int proposals = server.member.group.proposals;
  Expect({{kRegisterService, R"({"Name":"db","Address":"far"})", no_service},
          {kRegisterService, R"({"Name":"web","Check":{"ID":"of-db","TTL":"1h"}})", "403 ..."},
          {kRegisterCheck, R"({"Name":"c","TTL":"1h","ServiceID":"d"})", no_service},
          {kRegisterCheck, R"({"Name":"c","TTL":"1h"})", no_node},
          {"PUT agent/service/deregister/d", "", no_service},
          {"PUT agent/check/deregister/of-node", "", no_node},
          {"PUT agent/check/pass/of-db", "", no_service},
          {"PUT agent/check/fail/of-node", "", no_node},
          {"PUT agent/service/maintenance/d?enable=true", "", no_service},
          {"PUT agent/maintenance?enable=true", "", kForbidden}});
  EXPECT_EQ(server.member.group.proposals, proposals);
  Expect({{kRegisterService, R"({"Name":"web","Check":{"TTL":"1h"}})", "200 "},
          {"PUT agent/service/maintenance/web?enable=true", "", "200 "}});
}

TEST_F(ConsulAgentApiTest, BuiltinRecordsAreNeitherListedNorDeregistered) {
  Set(TtlCheck("_member_host:w"), TtlCheck("member", kConsulService));
  Expect({{kRegisterCheck, R"({"Name":"own","TTL":"1h","ServiceID":"consul"})", "200 "},
          {"PUT agent/service/deregister/consul", "", "200 "},
          {"GET agent/services", "", "200 {}"}});
  EXPECT_EQ(Select("agent/checks"), "own");
  for (const std::string id : {"_member_host:w", "member", "own", "serfHealth", "absent"})
    Expect({{"PUT agent/check/deregister/" + id, "", "200 "}});
  EXPECT_EQ(Select("health/node/n1", {"CheckID"}), "_member_host:w member serfHealth");
}

TEST_F(ConsulAgentApiTest, ReportSetsTheStatusAndOutputOfATtlCheck) {
  Set(TtlCheck("c"));
  for (const auto& [line, body, expected] :
       {std::tuple{"PUT agent/check/pass/c?note=a", "", "passing a"},
        {"PUT agent/check/warn/c?note=a", "", "warning a"},
        {"PUT agent/check/fail/c", "", "critical "},
        {"PUT agent/check/update/c", R"({"Status":"passing","Output":"b"})", "passing b"}}) {
    const int proposals = server.member.group.proposals;
    Expect({{line, body, "200 "}});
    EXPECT_EQ(StatusAndOutput("c"), expected);
    EXPECT_EQ(server.member.group.proposals, proposals + 1);
  }
  Expect({{"PUT agent/check/update/c", R"({"Status":"fine"})", "400 Invalid check status: 'fine'"},
          {"PUT agent/check/update/c", R"({"Status":"passing","Output":1})", kUndecodable}});
}

TEST_F(ConsulAgentApiTest, ReportIsRefusedUnlessTheCheckHasATtlOrWasImportedWithOne) {
  Set(Check{.node = "n1", .id = "imported", .type = "ttl", .definition_hidden = true},
      Check{.node = "n1", .id = "probe", .type = "http", .definition_hidden = true},
      Check{.node = "n1", .id = "external", .type = "ttl"});
  for (const std::string id : {"probe", "external", "absent"})
    Expect({{"PUT agent/check/pass/" + id, "", R"(500 CheckID "..." does not have associated TTL)"}});
  Expect({{"PUT agent/check/pass/imported", "", "200 "}});
  EXPECT_EQ(Select("health/state/passing", {"CheckID"}), "imported serfHealth");
}

TEST_F(ConsulAgentApiTest, OutputIsTruncatedToTheLimitOfTheCheckAndTo4096Bytes) {
  for (const auto& [limit, kept, suffix] : {std::tuple{0, 4'096U, " ... (captured 4096 of 4097 bytes)"},
                                            {1, 1U, " ... (captured 1 of 2 bytes)"},
                                            {5'000, 4'096U, " ... (captured 4096 of 4097 bytes)"}}) {
    Set(Check{.node = "n1", .id = "c", .definition = {.ttl_ns = kTtlNs, .output_max = limit}});
    const std::string output(kept, 'x'), line = "PUT agent/check/pass/c?note=" + output;
    Expect({{line, "", "200 "}});
    EXPECT_EQ(Stored<Check>("c").output, output);
    Expect({{line + "y", "", "200 "}});
    EXPECT_EQ(Stored<Check>("c").output, output + suffix);
  }
}

TEST_F(ConsulAgentApiTest, UnchangedReportRestartsTheTtlWithOneProposal) {
  for (const std::uint64_t ttl_ns : {kTtlNs, 2 * kSecond}) {  // The second TTL is too short for a batched renewal.
    Set(Check{.node = "n1", .id = "c", .status = kPassing, .definition = {.ttl_ns = ttl_ns}});
    const std::uint64_t due_ns = DueNs("c");
    const int proposals = server.member.group.proposals;
    server.member.clock.now_ns += kSecond;
    Expect({{"PUT agent/check/pass/c", "", "200 "}});
    EXPECT_GT(DueNs("c"), due_ns);
    EXPECT_EQ(server.member.group.proposals, proposals + 1);
  }
}

TEST_F(ConsulAgentApiTest, ConcurrentUnchangedReportsShareProposals) {
  Set(TtlCheck("c"));
  const int proposals = server.member.group.proposals;
  TestExchange reports[5];
  for (TestExchange& report : reports) server.Open(&report, "PUT agent/check/pass/c");
  server.member.AdvanceTime(100 * kMillisecond);
  for (const TestExchange& report : reports) EXPECT_EQ(report.result.value().status, 200);
  EXPECT_EQ(server.member.group.proposals, proposals + 2);
}

TEST_F(ConsulAgentApiTest, ReportIsWrittenIfTheCheckExpiresWhileItsRenewalIsInFlight) {
  // The second report equals the expired check, so only the timer shows that the renewal had no effect.
  for (const auto& [line, expected] : {std::tuple{"PUT agent/check/pass/c", "passing "},
                                       {"PUT agent/check/fail/c?note=TTL+expired", "critical TTL expired"}}) {
    Set(TtlCheck("c"));
    Expect({{line, "", "200 "}});
    const int proposals = server.member.group.proposals;
    TestExchange report;
    server.Open(&report, line);
    for (int step = 0; step < 10 && server.member.group.proposals == proposals; ++step)
      server.member.executor.RunFirst();
    server.member.clock.now_ns += kTtlNs;
    server.Apply({Op(Verb::kExpire, Timer{TimerOf("c")})});
    ASSERT_EQ(DueNs("c"), 0U);
    server.RunUntilIdle();
    EXPECT_EQ(StatusAndOutput("c"), expected);
    EXPECT_NE(DueNs("c"), 0U);
  }
}

TEST(ConsulAgentRoutesTest, ReportWithoutAclsPassesAReadBarrierBeforeItLooksForTheCheck) {
  TestApi server([](Options& options, ApiContext&) { options.acl.enabled = false; });
  TestExchange report;
  server.Open(&report, "PUT agent/check/pass/c");
  server.Apply({Op(Verb::kSet, Check{.node = "n1", .id = "c", .run_by_agent = true})});
  server.RunUntilIdle();
  EXPECT_EQ(StatusAndBody(report.result.value()), "200 ");
}

TEST_F(ConsulAgentApiTest, ShortTtlExpiresOnTime) {
  Expect({{kRegisterCheck, R"({"Name":"c","TTL":"190ms","Status":"passing"})", "200 "}});
  server.member.AdvanceTime(150 * kMillisecond);
  EXPECT_EQ(StatusAndOutput("c"), "passing ");
  server.member.AdvanceTime(50 * kMillisecond);
  EXPECT_EQ(StatusAndOutput("c"), "critical TTL expired");
}

TEST_F(ConsulAgentApiTest, MaintenanceAddsACriticalCheckThatKeepsItsFirstReason) {
  Set(Service{"n2", "w", "web"});
  const std::string critical = "GET health/state/critical";
  Expect({{"PUT agent/maintenance", "", "400 Missing value for enable"},
          {"PUT agent/maintenance?enable=x", "", R"(400 Invalid value for enable: "x")"},
          {"PUT agent/service/maintenance/x?enable=true", "", R"(404 No service registered with ID "x")"},
          {"PUT agent/maintenance?enable=true", "", "200 "},
          {"PUT agent/service/maintenance/w?enable=true", "", "200 "},
          {critical, "",
           R"(200 [{"Node":"n1","CheckID":"_node_maintenance",...enabled for this node,..."Type":"maintenance"...)"
           R"({"Node":"n2","CheckID":"_service_maintenance:w",...enabled for this service,..."ServiceID":"w"...)"},
          {"PUT agent/maintenance?enable=false", "", "200 "},
          {"PUT agent/service/maintenance/w?enable=false", "", "200 "},
          {critical, "", "200 []"},
          {"PUT agent/maintenance?enable=true&reason=first", "", "200 "},
          {"PUT agent/maintenance?enable=true&reason=second", "", "200 "}});
  EXPECT_EQ(Stored<Check>("_node_maintenance").notes, "first");
}

TEST_F(ConsulAgentApiTest, ReadsShowOnlyReadableRecordsOfTheNodeThatMatchTheFilter) {
  Set(Service{"n1", "w", "web"}, Service{"n1", "d", "db"}, Service{"n2", "far", "web"}, TtlCheck("of-web", "w"),
      TtlCheck("of-db", "d"), TtlCheck("of-node"));
  EXPECT_EQ(Select("agent/services"), "d w");
  EXPECT_EQ(Select("agent/services?filter=Service==db"), "d");
  EXPECT_EQ(Select("agent/checks?filter=ServiceID!=d"), "of-node of-web");
  UseRules("service web {policy=read}");
  EXPECT_EQ(Select("agent/services"), "w");
  EXPECT_EQ(Select("agent/checks"), "of-web");
  Expect({{"GET agent/service/w", "", "200 ..."},
          {"GET agent/health/service/id/w", "", "200 ..."},
          {"GET agent/health/service/name/web", "", "200 ..."},
          {"GET agent/service/d", "", kForbidden},
          {"GET agent/health/service/id/d", "", kForbidden},
          {"GET agent/health/service/name/db", "", kForbidden}});
  UseRules("node n1 {policy=read}");
  EXPECT_EQ(Select("agent/checks"), "of-node");
  UseRules("");
  Expect({{"GET agent/checks", "", "200 {}"}});
}

TEST_F(ConsulAgentApiTest, ServiceReadWithTheCurrentHashBlocksUntilTheServiceChanges) {
  Set(Service{"n1", "w", "web"});
  const std::string hash = ResponseHeader(Get("agent/service/w"), "X-Consul-ContentHash");
  EXPECT_EQ(hash.size(), 16U);
  EXPECT_EQ(Select("agent/service/w?hash=other", {"ContentHash"}), hash);
  TestExchange patient, impatient;
  server.Open(&patient, "GET agent/service/w?hash=" + hash);
  server.Open(&impatient, "GET agent/service/w?wait=10ms&hash=" + hash);
  Set(TtlCheck("c", "w"));
  server.member.AdvanceTime(50 * kMillisecond);
  EXPECT_FALSE(patient.result);
  EXPECT_TRUE(impatient.result);
  Set(Service{"n1", "w", "web", {"new"}});
  server.RunUntilIdle();
  EXPECT_NE(ResponseHeader(patient.result.value(), "X-Consul-ContentHash"), hash);
}

TEST_F(ConsulAgentApiTest, HealthIsTheWorstStatusOfAllChecksExceptSerfHealth) {
  Set(Service{"n1", "a", "web"}, Service{"n1", "b", "web"}, Service{"n1", "c", "web"}, Service{"n1", "d", "db"});
  for (const auto& [id, service_id, status, expected] :
       {std::tuple{"serfHealth", "", "warning", "200 passing"},
        {"serfHealth", "", kCritical, "200 passing"},
        {"of-db", "d", kCritical, "200 passing"},
        {"1", "b", kPassing, "200 passing"},
        {"2", "b", kWarning, "429 warning"},
        {"3", "b", kCritical, "503 critical"},
        {"_service_maintenance:b", "b", kCritical, "503 maintenance"}}) {
    Set(Check{.node = "n1", .id = id, .status = status, .service_id = service_id});
    Expect({{"GET agent/health/service/id/b?format=text", "", expected},
            {"GET agent/health/service/name/web?format=text", "", expected}});
  }
  Set(Check{.node = "n1", .id = "4", .service_id = "c"});
  Expect({{"GET agent/health/service/name/web?format=text", "", "503 maintenance"}});
  EXPECT_EQ(Select("agent/health/service/name/web", {"AggregatedStatus"}), "passing maintenance critical");
  Set(Check{"n1", "_node_maintenance"});
  Expect({{"GET agent/health/service/id/a?format=text", "", "503 maintenance"}});
}

TEST_F(ConsulAgentApiTest, HealthInJsonHasTheServiceAndItsChecksWithoutTheirTypes) {
  Set(Service{"n1", "w", "web"}, TtlCheck("of-node"),
      Check{.node = "n1", .id = "c", .status = kWarning, .service_id = "w", .type = "ttl"});
  const net::HttpResponse response = Get("agent/health/service/id/w");
  EXPECT_PRED2(MatchesWithGaps, StatusAndBody(response),
               R"(429 {"AggregatedStatus":"warning","Service":{"ID":"w",...},"Checks":[{...)"
               R"("ServiceName":"web","ServiceTags":null,"Type":"","Definition":{"Interval":"0s",...}]})");
  EXPECT_EQ(ResponseHeader(response, "X-Consul-Reason"), kWarning);
  EXPECT_EQ(ResponseHeader(response, "X-Content-Type-Options"), "nosniff");
  EXPECT_EQ(Select("agent/health/service/id/w", {"Checks", "CheckID"}), "of-node c");
  Expect({{"GET agent/health/service/name/web", "", "429 [" + response.body + "]"}});
}

TEST_F(ConsulAgentApiTest, HealthOfAnUnknownServiceIsNotFound) {
  Expect({{"GET agent/health/service/id/x", "", R"(404 {"AggregatedStatus":"critical","Service":null,"Checks":null})"},
          {"GET agent/health/service/id/x?format=text", "", R"(404 "ServiceId x not found")"},
          {"GET agent/health/service/name/x", "", "404 []"},
          {"GET agent/health/service/name/x?format=text", "", "404 ServiceName x Not Found"}});
  EXPECT_EQ(ResponseHeader(Get("agent/health/service/id/x"), "X-Consul-Reason"), "ServiceId x not found");
}

TEST_F(ConsulAgentApiTest, RecordsOfANodeIncludeTheNodeAndItsServices) {
  Set(Service{"n1", "w", "web"});
  const net::HttpResponse response = Get("internal/agent/records");
  Input in(response.body);
  EXPECT_EQ(in["Node"].Base64(), Pack(*server.store().Find<Node>("n1")).bytes);
  EXPECT_EQ(in["Services"].Items().at(0).Base64(), Pack(Stored<Service>("w")).bytes);
  EXPECT_EQ(Forward("new", "GET", "internal/agent/records"), R"(200 {"Node":null,"Services":[],"Checks":[]})");
}

TEST_F(ConsulAgentApiTest, OwnRightsHaveTheExpiryAndTheRulesForAgentsNodesAndServices) {
  UseRules("agent a {policy=read} key k {policy=read} node_prefix n {policy=write} service s {policy=deny}");
  Set(Token{.id = secret, .secret = secret, .grants = {{secret}}, .expires_ns = 77});
  Expect({{"GET internal/agent/rights", "",
           R"(200 {"ACLsEnabled":true,"DefaultAllow":false,"ExpiresNs":77,"Rules":[)"
           R"({"Resource":0,"Name":"a","Prefix":false,"Level":0},{"Resource":3,"Name":"n","Prefix":true,"Level":2},)"
           R"({"Resource":5,"Name":"s","Prefix":false,"Level":3}]})"}});
  TestApi open([](Options& options, ApiContext&) { options.acl.enabled = false; });
  EXPECT_EQ(open.RoundTrip("GET internal/agent/rights").body,
            R"({"ACLsEnabled":false,"DefaultAllow":true,"ExpiresNs":0,"Rules":[]})");
}

TEST_F(ConsulAgentApiTest, ForwardedDnsQueryNeedsNeitherALeaderNorAKnownToken) {
  LoseLeader();
  secret = "unknown";
  Expect({{"PUT internal/agent/dns", "q", "501 ..."}});
  server.api.answer_dns = [](const Call& call) -> Result<std::string> {
    if (call.request.body.empty()) return Status::InvalidArgument("empty");
    return "answer to " + call.request.body;
  };
  Expect({{"PUT internal/agent/dns", "q", "200 answer to q"}, {"PUT internal/agent/dns", "", "400 empty"}});
}

TEST_F(ConsulAgentApiTest, WithoutALeaderWritesFailEvenIfTheRecordIsUnknownLocally) {
  LoseLeader();
  for (const std::string target : {"service/deregister/x", "check/deregister/x", "service/maintenance/x?enable=true"})
    Expect({{"PUT agent/" + target, "", "500 No cluster leader"}});
  Expect({{"GET agent/services", "", "200 {}"}, {"GET agent/checks", "", "200 {}"}});
}

}  // namespace
}  // namespace quorate::frontend::consul
