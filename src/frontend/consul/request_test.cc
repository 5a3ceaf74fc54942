#include "frontend/consul/request.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>

#include "base/time_units.h"

namespace quorate::frontend::consul {
namespace {

Request ParsedConsulRequest(std::string_view query, const net::HttpHeaders& headers = {}) {
  Request request;
  EXPECT_TRUE(request.Parse(query, headers).ok()) << query;
  return request;
}

TEST(ConsulRequestTest, WaitDefaultsToFiveMinutesAndIsCappedAtTen) {
  for (const char* query : {"", "wait=0s", "wait=-1s"}) EXPECT_EQ(ParsedConsulRequest(query).wait_ns, 300 * kSecond);
  EXPECT_EQ(ParsedConsulRequest("wait=1ns").wait_ns, 1U);
  EXPECT_EQ(ParsedConsulRequest("wait=1h").wait_ns, 600 * kSecond);
}

TEST(ConsulRequestTest, TokenParameterOverridesTheTokenHeaderWhichOverridesTheBearer) {
  const net::HttpHeaders both{{"authorization", "Bearer  bearer "}, {"x-consul-token", "header"}};
  EXPECT_EQ(ParsedConsulRequest("token=parameter", both).token, "parameter");
  EXPECT_EQ(ParsedConsulRequest("", both).token, "header");
  EXPECT_EQ(ParsedConsulRequest("", {both[0]}).token, "bearer");
  EXPECT_EQ(ParsedConsulRequest("", {{"authorization", "Basic abcdef"}}).token, "");
}

TEST(ConsulRequestTest, ParametersAreUnescapedAndKeepTheirOrder) {
  const Request request = ParsedConsulRequest("t=b+%26=&a+flag&t=a&index=7");
  EXPECT_EQ(request.parameters, (Pairs{{"t", "b &="}, {"a flag", ""}, {"t", "a"}, {"index", "7"}}));
  EXPECT_EQ(request["t"], "b &=");
  EXPECT_EQ(request.All("t"), (Strings{"b &=", "a"}));
  EXPECT_EQ(request.index, 7U);
}

TEST(ConsulRequestTest, MalformedConflictingOrTooManyParametersAreRefused) {
  for (const auto& [query, error] :
       {std::pair("%=a", "Invalid query string"),
        {"a=%", "Invalid query string"},
        {"wait=1", "Invalid wait time"},
        {"index=-1", "Invalid index"},
        {"max_stale=x", R"(Invalid max_stale value "x")"},
        {"consistent&max_stale=1s", "Cannot specify ?stale with ?consistent, conflicting semantics."},
        {"consistent&cached", "Cannot specify ?cached with ?consistent, conflicting semantics."}})
    EXPECT_EQ(Request().Parse(query, {}), Status::InvalidArgument(error)) << query;
  std::string most = "a";
  for (int count = 1; count < 256; ++count) most += "&a";
  EXPECT_EQ(ParsedConsulRequest(most).parameters.size(), 256U);
  EXPECT_FALSE(Request().Parse(most + "&a", {}).ok());
}

TEST(ConsulRequestTest, OnlyTheDefaultNamespaceAndPartitionAreAccepted) {
  for (const std::string name : {"default", "other"}) {
    for (const char* parameter : {"ns=", "partition="})
      EXPECT_EQ(Request().Parse(parameter + name, {}).ok(), name == "default");
    for (const char* header : {"x-consul-namespace", "x-consul-partition"})
      EXPECT_EQ(Request().Parse("", {{header, name}}).ok(), name == "default");
  }
}

TEST(ConsulRequestTest, OnlyAPositiveStalenessBoundImpliesStale) {
  for (const char* query : {"stale", "max_stale=1ns"}) EXPECT_STREQ(ParsedConsulRequest(query).consistency(), "stale");
  for (const char* query : {"max_stale=0s", "max_stale=-1s"})
    EXPECT_STREQ(ParsedConsulRequest(query).consistency(), "leader");
  EXPECT_STREQ(ParsedConsulRequest("consistent").consistency(), "consistent");
}

TEST(ConsulRequestTest, HeadersSelectPlainTextAndNameTheAgent) {
  EXPECT_TRUE(ParsedConsulRequest("format=text").wants_text);
  EXPECT_TRUE(ParsedConsulRequest("", {{"accept", "text/plain; q=1"}}).wants_text);
  EXPECT_FALSE(ParsedConsulRequest("format=json", {{"accept", "*/*"}}).wants_text);
  const std::string longest = "a" + std::string(1'023, 'n');
  EXPECT_EQ(ParsedConsulRequest("", {{kNodeHeader, longest + "x"}}).node, longest);
}

}  // namespace
}  // namespace quorate::frontend::consul
