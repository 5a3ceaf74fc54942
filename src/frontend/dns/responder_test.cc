// Tests that need forged source addresses or a controlled clock. tests/consul/dns_test.py covers the rest.
#include "frontend/dns/responder.h"

#include <gtest/gtest.h>

#include "base/time_units.h"
#include "frontend/dns/directory_testing.h"

namespace quorate::frontend::dns {
namespace {

class ResponderTest : public ::testing::Test {
 protected:
  ResponderTest() { directory_.Add("web", 300); }

  // Sends the query `query_count` times, and returns by how many bytes the responses exceeded the queries.
  std::size_t AmplifiedBytes(const std::string& client, int query_count = 1) {
    std::size_t amplified = 0;
    for (int i = 0; i < query_count; ++i) {
      responder_.AnswerDatagram(query_, *net::IpAddress::Parse(client), now_ns_, &response_);
      amplified += response_.size() - query_.size();
    }
    return amplified;
  }
  Code ResponseCode(std::string_view name) {
    responder_.AnswerOnStream(MakeQuery(name, Type::kA), {}, &response_);
    return static_cast<Code>(response_[3] & 15);
  }

  Settings settings_;
  FakeDirectory directory_;
  Responder responder_{settings_, directory_, 1};
  const std::string query_ = MakeQuery("web.service.consul", Type::kSrv, 65'535);
  std::string response_;
  std::uint64_t now_ns_ = 1000 * kSecond;
};

TEST_F(ResponderTest, FloodFromOneNetworkIsLimitedToConfiguredRate) {
  std::size_t amplified = 0;
  for (int host = 0; host < 200; ++host, now_ns_ += kSecond / 20)
    amplified += AmplifiedBytes("192.0.2." + std::to_string(host), 50);
  EXPECT_NEAR(amplified, 11 * settings_.rate_bytes, settings_.udp_bytes);  // Ten seconds plus a one-second burst.
}

TEST_F(ResponderTest, LimitedNetworkDoesNotAffectOtherNetworksOrTcp) {
  AmplifiedBytes("2001:db8::1", 100);
  EXPECT_EQ(AmplifiedBytes("2001:db8:0:ff::2"), 0U);
  EXPECT_NE(response_[2] & 2, 0) << "not truncated";
  EXPECT_GT(AmplifiedBytes("2001:db8:0:100::1"), 0U);
  responder_.AnswerOnStream(query_, *net::IpAddress::Parse("2001:db8::1"), &response_);
  EXPECT_EQ(Read16(response_.substr(6)), 300);
}

TEST_F(ResponderTest, GlobalLimitAppliesToAllButTrustedNetworks) {
  std::size_t amplified = 0;
  for (int i = 0; i < 10'000; ++i)
    amplified += AmplifiedBytes("10." + std::to_string(i / 256) + "." + std::to_string(i % 256) + ".1");
  EXPECT_NEAR(amplified, AmplificationLimiter::kNetworksAtFullRate * settings_.rate_bytes, settings_.udp_bytes);
  EXPECT_GT(AmplifiedBytes("127.0.0.1", 100), 10 * settings_.rate_bytes);
}

TEST_F(ResponderTest, UnknownNameReturnsServfailUntilMemberCatchesUp) {
  directory_.is_caught_up = false;
  EXPECT_EQ(ResponseCode("web.service.consul"), Code::kNoError);
  EXPECT_EQ(ResponseCode("db.service.consul"), Code::kServerFailure);
  directory_.is_caught_up = true;
  EXPECT_EQ(ResponseCode("db.service.consul"), Code::kNoSuchName);
}

TEST(DnsSettingsTest, KeysThatOlderMembersRefuseAreForwardedSeparately) {
  const ForwardedSettings lists = SplitForForwarding(
      "a_record_limit=1,trusted=::1,10.0.0.0/8, Recursor_Timeout =5s,node_ttl=1,recursor_strategy=random");
  EXPECT_EQ(lists.original, "trusted=::1,10.0.0.0/8,node_ttl=1");
  EXPECT_EQ(ParseSettings(lists.newer)->recursor_timeout_ns, 5 * kSecond);
}

}  // namespace
}  // namespace quorate::frontend::dns
