#include <gtest/gtest.h>

#include <cstddef>
#include <map>
#include <string>

#include "frontend/consul/responses_testing.h"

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

}  // namespace
}  // namespace quorate::frontend::consul
