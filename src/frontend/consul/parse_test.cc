#include "frontend/consul/parse.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulParseTest : public testing::Test {
 protected:
  static std::string Named(const std::string& fields) { return R"({"Name":"web",)" + fields + "}"; }
  // Returns the type of the check, or the error.
  static std::string TypeOf(const std::string& fields, Scripts scripts = Scripts::kRefuse) {
    const Result<Check> check = ParseAgentCheck(Named(fields), scripts);
    return check.ok() ? check->type : check.status().message();
  }
  static std::string Summary(const Check& check) {
    return check.id + "|" + check.name + "|" + check.status + "|" + check.service_id + "|" + check.service_name;
  }
  template <class Record>
  static void ExpectParsed(Record (*parse)(Value), const char* json, const Record& expected) {
    Input in(json);
    EXPECT_EQ(Pack(parse(in.root())).bytes, Pack(expected).bytes) << json;
    EXPECT_EQ(in.status().message(), "");
    EXPECT_EQ(in.root().UnreadFields(), Strings());
  }
};

TEST_F(ConsulParseTest, AgentCheckGetsItsTypeOrConsulsError) {
  for (const auto& [fields, expected] :
       {std::pair(R"("HTTP":"h","TCP":"t","Interval":1)", "http"),
        {R"("HTTP":"h","Interval":1,"Status":"passing")", "http"},
        {R"("TCP":"t","IntervalDuration":1,"Status":"warning")", "tcp"},
        {R"("GRPC":"g","Interval":1)", "grpc"},
        {R"("AliasNode":"n")", "alias"},
        {R"("AliasService":"s","Interval":1)", "alias"},
        {R"("TTL":1,"Args":[],"Script":"","Shell":"sh","Token":"t","Namespace":"default")", "ttl"},
        {R"("TTL":1,"Interval":1)", "Invalid check: Interval and TTL cannot both be specified"},
        {R"("TCP":"t")", "Invalid check: Interval must be > 0 for Script, HTTP, or TCP checks"},
        {R"("TCP":"t","Interval":1,"AliasNode":"n")", "Invalid check: Interval cannot be set for Alias checks"},
        {R"("TTL":1,"AliasNode":"n")", "Invalid check: TTL must be not be set for Alias checks"},
        {R"("TTL":0)", "Invalid check: TTL must be > 0 for TTL checks"},
        {R"("TTL":1,"OutputMaxSize":-1)", "Invalid check: MaxOutputMaxSize must be positive"},
        {R"("Name":"")", "Missing check name"},
        {R"("Status":"fine")", "Bad check status"},
        {R"("Partition":"p")", "...only the default Partition"},
        {R"("Odd":1)", R"(...unknown field "Odd")"},
        {R"("ID":"a\u0000")", "...none of them zero"},
        {R"("Header":{":argument":["x"]})", "...the name of a header is invalid"}})
    EXPECT_PRED2(MatchesWithGaps, TypeOf(fields), expected) << fields;
  EXPECT_EQ(CheckTypeOf({.http = "h", .header = {{":argument", "x"}}, .tcp = "t", .grpc = "g"}), "");
}

TEST_F(ConsulParseTest, ScriptIsAcceptedOnlyOnRequestAndOnlyAsArguments) {
  for (const char* fields :
       {R"("Interval":1,"Args":["a","b"],"Header":{"H":["v"]})", R"("Interval":1,"ScriptArgs":["a","b"])"}) {
    EXPECT_PRED2(MatchesWithGaps, TypeOf(fields), "...runs no scripts...");
    EXPECT_EQ(TypeOf(fields, Scripts::kAccept), "script");
    EXPECT_EQ(ScriptOf(ParseAgentCheck(Named(fields), Scripts::kAccept)->definition), (Strings{"a", "b"}));
  }
  for (const char* fields : {R"("Script":"x")", R"("H2PING":"x")", R"("OSService":"x")"})
    EXPECT_PRED2(MatchesWithGaps, TypeOf(fields, Scripts::kAccept), "...runs no scripts...");
}

TEST_F(ConsulParseTest, ServerNameAndRedirectSettingAreDroppedWhereTheyHaveNoEffect) {
  for (const char* fields :
       {R"("Interval":1,"HTTP":"http://h","TLSServerName":"s")", R"("TTL":1,"DisableRedirects":true)"})
    EXPECT_EQ(ParseAgentCheck(Named(fields))->definition.header, Pairs());
}

TEST_F(ConsulParseTest, ChecksGetDefaultIdsNamesAndACriticalStatus) {
  EXPECT_EQ(Summary(*ParseAgentCheck(Named(R"("TTL":1)"))), "web|web|critical||");
  EXPECT_EQ(Summary(*ParseAgentCheck(Named(R"("TTL":1,"ID":"a","CheckID":"b","ServiceID":"s")"))), "a|web|critical|s|");
  const auto checks_of = [](const char* fields) {
    const Registration registration = *ParseAgentService(Named(fields));
    Strings checks;
    for (const Check& check : registration.checks) {
      EXPECT_TRUE(check.definition_hidden);
      checks.push_back(Summary(check));
    }
    return checks;
  };
  EXPECT_EQ(checks_of(R"("Check":{})"), Strings());
  EXPECT_EQ(checks_of(R"("Checks":[{"TTL":1}])"), Strings{"service:web|Service 'web' check|critical|web|web"});
  EXPECT_EQ(checks_of(R"("ID":"w","Checks":[{"TTL":1}],"Check":{"TTL":1,"CheckID":"c","Name":"n","Status":"passing"})"),
            (Strings{"c|n|passing|w|web", "service:w:2|Service 'web' check|critical|w|web"}));
}

TEST_F(ConsulParseTest, InvalidAgentServiceGetsConsulsError) {
  for (const auto& [fields, error] :
       {std::pair(R"("Name":"")", "Missing service name"),
        {R"("Address":"0.0.0.0")", "Invalid service address"},
        {R"("Address":"[::]")", "Invalid service address"},
        {R"("Weights":{"Passing":1})", ""},
        {R"("Weights":{"Passing":65535,"Warning":65535})", ""},
        {R"("Weights":{})", "Invalid Weights: Passing..."},
        {R"("Weights":{"Passing":1,"Warning":-1})", "Invalid Weights: Warning..."},
        {R"("Weights":{"Passing":65536})", "Invalid Weights: DNS..."},
        {R"("Weights":{"Passing":1,"Warning":65536})", "Invalid Weights: DNS..."},
        {R"("Meta":{"":"v"})", "Invalid Service Meta: Couldn't load metadata pair ('', 'v'): Key cannot be blank"},
        {R"("Meta":{"a.b":""})", "...invalid characters"},
        {R"("Meta":{"consul-a":""})", "...reserved for internal use"},
        {R"("Kind":"typical","Connect":{"Native":true},"Token":"t","Locality":{"Zone":"z"})", ""},
        {R"("Proxy":{"LocalServicePort":1,"Expose":{"Checks":true}})", ""},
        {R"("Kind":"connect-proxy")", "...no service mesh..."},
        {R"("Connect":{"SidecarService":{}})", "...no service mesh..."},
        {R"("Namespace":"n")", "...only the default Namespace"},
        {R"("Odd":1)", R"(...unknown field "Odd")"},
        {R"("Checks":[{}])", "Invalid check: TTL..."},
        {R"("Check":{"TTL":1,"Status":"x"})", "Status for checks must..."}})
    EXPECT_PRED2(MatchesWithGaps, ParseAgentService(Named(fields)).status().message(), error) << fields;
}

TEST_F(ConsulParseTest, IpAddressOfAServiceFillsInItsMissingTaggedAddresses) {
  for (const auto& [address, expected] :
       {std::pair(R"("host")", "lan_ipv6=own:0 "),
        {R"("::1")", "lan_ipv6=own:0 wan_ipv6=::1:8 "},
        {R"("192.0.2.1")", "lan_ipv4=192.0.2.1:8 lan_ipv6=own:0 wan_ipv4=192.0.2.1:8 "}}) {
    const std::string fields = R"("Port":8,"TaggedAddresses":{"lan_ipv6":{"Address":"own"}},"Address":)";
    const Registration registration = *ParseAgentService(Named(fields + address));
    std::string text;
    for (const auto& [tag, host, port] : registration.service.tagged_addresses)
      text.append(tag).append("=").append(host).append(":").append(std::to_string(port)).append(" ");
    EXPECT_EQ(text, expected);
  }
}

TEST_F(ConsulParseTest, SizeLimitsAreExact) {
  const auto expect_limits = [](std::size_t excess) {
    const auto text = [excess](std::size_t limit) { return std::string(limit + excess, 'x'); };
    EXPECT_EQ(ValidateMeta(NumberedPairs(64 + excess)).empty(), excess == 0);
    EXPECT_EQ(ValidateMeta({{text(128), ""}}).empty(), excess == 0);
    EXPECT_EQ(ValidateMeta({{"k", text(512)}}).empty(), excess == 0);
    EXPECT_EQ(TypeOf(R"("TTL":1,"ID":")" + text(1'024) + "\"") == "ttl", excess == 0);
    EXPECT_EQ(TypeOf(R"("TTL":1,"Header":{")" + text(128) + "\":[]}") == "ttl", excess == 0);
    const std::string json = Named(R"("Checks":[)" + Repeated(1'024 + excess, "{}") + "]");
    Input in(json);
    EXPECT_EQ(CheckValuesOf(in.root()).size(), excess == 0 ? 1'024U : 0U);
    EXPECT_EQ(in.status().ok(), excess == 0);
  };
  expect_limits(0);
  expect_limits(1);
}

TEST_F(ConsulParseTest, NormalizingFillsInTheDatacenterAndServiceIdOrFails) {
  for (auto [node, expected] : {std::pair(Node{"n"}, "dc1"),
                                {Node{"n", NodeIdOf("n"), "", "own"}, "own"},
                                {Node(), "Must provide node"},
                                {Node{"n", "x"}, "Bad node ID: uuid string is wrong length"},
                                {Node{"n", std::string(36, 'x')}, "Bad node ID: uuid is improperly formatted"}}) {
    const Status status = NormalizeNode(Options(), &node);
    EXPECT_EQ(status.ok() ? node.datacenter : status.message(), expected);
  }
  for (auto [service, expected] :
       {std::pair(Service{.name = "web"}, "web"),
        {Service{"n", "id", "web"}, "id"},
        {Service{"n", "id"}, "Must provide service name with ID"},
        {Service{.name = "web", .address = "::"}, "Invalid service address"},
        {Service{.node = "n", .name = "w", .meta = {{""}}}, "Invalid Service Meta for node n and serviceID w: ..."}}) {
    const Status status = NormalizeService(&service);
    EXPECT_PRED2(MatchesWithGaps, status.ok() ? service.id : status.message(), expected);
  }
}

TEST_F(ConsulParseTest, CatalogRecordsAcceptBothNamesOfMetadataAndIgnoreUnsetWeights) {
  for (const char* json : {R"({"Meta":{"k":"v"}})", R"({"NodeMeta":{"k":"v"}})"})
    ExpectParsed(ParseNode, json, {.meta = {{"k", "v"}}});
  ExpectParsed(ParseService, R"({"Weights":{"Passing":0,"Warning":0}})", {});
  ExpectParsed(ParseService, R"({"Weights":{"Passing":2,"Warning":-1}})", {});
  ExpectParsed(ParseService, R"({"Weights":{"Passing":1,"Warning":3}})", {.weight_warning = 3});
}

TEST_F(ConsulParseTest, AclRecordsKeepTheirFieldsAndMarkLinksByName) {
  const AclIdentity service{"s", {"a"}}, node{"n", {"b"}};
  ExpectParsed(ParseRole, R"({"Policies":[{"ID":"p"},{"Name":"q"}],"NodeIdentities":[{"NodeName":"n","Datacenter":"b"}],
      "ServiceIdentities":[{"ServiceName":"s","Datacenters":["a"]}],"TemplatedPolicies":[{"TemplateVariables":{}}]})",
               {.grants = {{"p", "=q"}, {service}, {node}, {TemplatedPolicy{"", {true, ""}}}}});
  ExpectParsed(ParseToken, "{}", {});
  ExpectParsed(ParseToken, R"({"AccessorID":"i","SecretID":"s","Description":"d","Roles":[{"ID":"o"}],"Rules":"r",
      "Local":true,"ExpirationTime":"1970-01-01T00:00:01Z","ModifyIndex":4,"Name":"n","AuthMethod":"m"})",
               {"i", "s", "d", {}, {"o"}, "client", "r", true, 0, 1'000'000'000, 0, 4, "n", "m"});
  ExpectParsed(ParseAuthMethod, R"({"Config":null})", {.config = "{}"});
  ExpectParsed(ParseAuthMethod, R"({"Name":"n","Config":{"A": 1}})", {.id = "n", .config = R"({"A": 1})"});
}

}  // namespace
}  // namespace quorate::frontend::consul
