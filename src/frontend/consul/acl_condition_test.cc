// Tests writes that a member authorizes from a state that is out of date by the time they are applied.
#include "coord/consul/acl_condition.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "frontend/consul/group_client_testing.h"

namespace quorate::frontend::consul {
namespace {

using LineAndBody = std::pair<std::string, std::string>;

// The token may write everything except the service "db" and the node "other".
class LaggingMember {
 public:
  static constexpr char kId[] = "a0000000-0000-0000-0000-000000000001",
                        kSecret[] = "a0000000-0000-0000-0000-000000000002";

  LaggingMember() {
    Change({"PUT acl/policy",
            R"({"Name": "p", "Rules": "key_prefix \"\" {policy = \"write\"} event_prefix \"\" {policy = \"write\"} )"
            R"(session \"n1\" {policy = \"write\"} node \"n1\" {policy = \"write\"} )"
            R"(node \"n2\" {policy = \"write\"} service \"web\" {policy = \"write\"}"})"});
    Change(CreateToken());
    Change({"PUT agent/service/register",
            R"({"ID": "s", "Name": "web", "Check": {"CheckID": "c", "TTL": "1h", "Status": "passing"}})"});
    server_.Apply({Op(Verb::kSet, Session{.id = kId, .node = "n1"})});
  }
  static LineAndBody CreateToken() {
    return {"PUT acl/token", std::string(R"({"Policies": [{"Name": "p"}], "AccessorID": ")") + kId +
                                 R"(", "SecretID": ")" + kSecret + "\"}"};
  }
  static LineAndBody RevokeToken() { return {std::string("DELETE acl/token/") + kId, ""}; }
  void Change(const LineAndBody& request) {
    const net::HttpResponse response = server_.RoundTrip(request.first, request.second);
    ASSERT_EQ(response.status, 200) << response.body;
  }
  // Returns the round trips of `write`, and its status. The member learns of `missed` during the first round trip.
  std::string Run(const LineAndBody& write, const LineAndBody& missed = {"PUT kv/unrelated", ""}) {
    const std::size_t space = write.first.find(' ');
    net::HttpRequest request{write.first.substr(0, space),
                             "/v1/" + write.first.substr(space + 1),
                             write.second,
                             {{"x-consul-token", kSecret}}};
    TestExchange exchange;
    exchange.handler = api_.OpenHttp(request, exchange);
    server_.RunUntilIdle();
    Change(missed);
    std::string steps;
    for (; !backend_.barriers.empty() || !backend_.proposals.empty(); server_.RunUntilIdle()) steps += CompleteStep();
    return steps + std::to_string(exchange.result.value_or(net::HttpResponse{0}).status);
  }
  const Store& store() const { return server_.store(); }

 private:
  std::string CompleteStep() {
    if (backend_.proposals.empty()) {
      backend_.CompleteBarrier();
      return "barrier, ";
    }
    const auto applied = server_.member.group.ApplyCommand(coord::EncodeCommand(backend_.proposals.front().first));
    const auto& outcome = static_cast<coord::CommandOutcome&>(*applied);
    backend_.CompleteProposal(
        outcome.status.ok() ? DecodeOutcome(std::get<coord::ConsulChanged>(outcome.body)) : Outcome(), outcome.status);
    return outcome.status.ok() ? "write, " : "refused, ";
  }

  TestApi server_;
  ScriptedBackend backend_;
  Api api_{server_.api.options(), backend_.ContextOver(server_)};
};

std::vector<LineAndBody> EveryBlindWrite() {
  return {{"PUT kv/a", "v"},
          {"DELETE kv/a?recurse", ""},
          {"PUT txn", R"([{"KV": {"Verb": "set", "Key": "a"}}])"},
          {"PUT event/fire/e", ""},
          {"PUT session/create", ""},
          {std::string("PUT session/renew/") + LaggingMember::kId, ""},
          {std::string("PUT session/destroy/") + LaggingMember::kId, ""},
          {"PUT catalog/register", R"({"Node": "n2", "Address": "192.0.2.2"})"},
          {"PUT catalog/deregister", R"({"Node": "n1", "ServiceID": "s"})"},
          {"PUT agent/check/pass/c", ""}};
}

TEST(ConsulAclCondition, WriteTakesOneRoundTripAndNeverUsesOutdatedAcls) {
  for (const LineAndBody& write : EveryBlindWrite()) {
    SCOPED_TRACE(write.first);
    EXPECT_EQ(LaggingMember().Run(write), "write, 200");
    EXPECT_EQ(LaggingMember().Run(write, LaggingMember::RevokeToken()), "refused, 403");
    EXPECT_EQ(LaggingMember().Run(write, {"PUT acl/token", "{}"}), "refused, write, 200");
    LaggingMember without_token;
    without_token.Change(LaggingMember::RevokeToken());
    EXPECT_EQ(without_token.Run(write, LaggingMember::CreateToken()), "barrier, write, 200");
  }
}

TEST(ConsulAclCondition, RepeatedPutKeepsItsValue) {
  LaggingMember member;
  ASSERT_EQ(member.Run({"PUT kv/a", "value"}, {"PUT acl/token", "{}"}), "refused, write, 200");
  EXPECT_EQ(member.store().Find<Entry>("a")->value, "value");
}

TEST(ConsulAclCondition, RecordThatHasChangedItsOwnerIsNotReplaced) {
  const auto on_n1 = [](const std::string& fields) {
    return LineAndBody("PUT catalog/register", R"({"Node": "n1", "SkipNodeUpdate": true, )" + fields + "}");
  };
  const auto with_id = [](const std::string& node) {
    return LineAndBody("PUT catalog/register",
                       R"({"Address": "a", "Node": ")" + node + R"(", "ID": ")" + LaggingMember::kId + "\"}");
  };
  const LineAndBody rename = on_n1(R"("Service": {"ID": "s", "Service": "db"})");
  const std::pair<LineAndBody, LineAndBody> writes_and_missed_changes[] = {
      {on_n1(R"("Service": {"ID": "s", "Service": "web"})"), rename},
      {on_n1(R"("Check": {"CheckID": "new", "ServiceID": "s"})"), rename},
      {on_n1(R"("Check": {"CheckID": "c"})"), rename},
      {{"PUT agent/check/pass/c", ""}, rename},
      {on_n1(R"("Check": {"CheckID": "new"})"),
       on_n1(R"("Service": {"Service": "db"}, "Check": {"CheckID": "new", "ServiceID": "db"})")},
      {with_id("n2"), with_id("other")}};
  for (const auto& [write, missed] : writes_and_missed_changes) {
    EXPECT_EQ(LaggingMember().Run(write, missed), "refused, 403") << write.second;
    EXPECT_EQ(LaggingMember().Run(write, on_n1(R"("Service": {"Service": "db"})")), "write, 200") << write.second;
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
