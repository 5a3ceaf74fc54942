#include "frontend/consul/request.h"

#include <gtest/gtest.h>

#include <string_view>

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

}  // namespace
}  // namespace quorate::frontend::consul
