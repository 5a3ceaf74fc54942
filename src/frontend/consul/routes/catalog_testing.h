// ConsulCatalogFixture fills the catalog of a TestApi and checks the routes that use it. Tests only. Not thread-safe.
#pragma once

#include <gtest/gtest.h>

#include <initializer_list>
#include <string>
#include <vector>

#include "frontend/consul/request.h"
#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {

class ConsulCatalogFixture : public testing::Test {
 protected:
  static constexpr char kForbidden[] = "403 Permission denied";
  static constexpr char kUndecodable[] = "400 Request decode failed: ...";
  static constexpr char kSomeUuid[] = "aaaaaaaa-0000-4000-8000-000000000000";

  explicit ConsulCatalogFixture(const TestApi::Configure& configure = nullptr) : server(configure) {}

  template <class... Records>
  void Set(const Records&... records) {
    EXPECT_TRUE(server.Apply({Op(Verb::kSet, records)...}).failures.empty());
  }
  // Returns a copy of a service or check, which is empty if the record does not exist.
  template <class Record>
  Record Stored(const std::string& id, const std::string& node = "n1") const {
    const Record* record = server.store().Find<Record>(NodeScopedKey(node, id));
    return record == nullptr ? Record() : *record;
  }
  // Makes all later requests use a token with `rules` instead of the master token.
  void UseRules(const std::string& rules) { secret = AddTokenWithRules(server, "limited", rules); }
  void LoseLeader() {
    server.member.group.current_status.leadership.leader.reset();
    server.member.group.fate = replica::Fate::kNoLeader;
  }

  void Expect(const std::vector<ExpectedResponse>& cases) { ExpectResponses(server, cases, secret); }
  net::HttpResponse Get(const std::string& target) { return server.RoundTrip("GET " + target, "", secret); }
  // Sends a request as the agent of `node` forwards it, and returns the status and the body.
  std::string Forward(const std::string& node, const std::string& method, const std::string& target,
                      const std::string& body = {}) {
    net::HttpRequest request{method, "/v1/" + target, body, {{"x-consul-token", secret}, {kNodeHeader, node}}};
    TestExchange exchange;
    exchange.handler = server.api.OpenHttp(request, exchange);
    server.RunUntilIdle();
    return StatusAndBody(exchange.result.value_or(net::HttpResponse{0}));
  }
  // Returns the texts at `path` in the response, separated by spaces. An array stands for each of its items, and an
  // object at the end of the path stands for its keys.
  std::string Select(const std::string& target, std::initializer_list<const char*> path = {}) {
    const net::HttpResponse response = Get(target);
    Input in(response.body);
    std::string texts;
    Collect(in.root(), path.begin(), path.end(), &texts);
    return in.status().ok() ? texts : StatusAndBody(response);
  }
  // Starts a blocking query at the current index, and returns whether `change` completes it.
  bool IsWokenBy(const std::string& target, const Operation& change) {
    const std::string index = ResponseHeader(Get(target), "X-Consul-Index");
    TestExchange query;
    server.Open(&query, "GET " + target + (target.find('?') == target.npos ? "?index=" : "&index=") + index);
    server.RunUntilIdle();
    EXPECT_FALSE(query.result) << target;
    server.Apply({change});
    server.RunUntilIdle();
    return query.result.has_value();
  }

  TestApi server;
  std::string secret = TestApi::kMaster;

 private:
  static void Collect(Value value, const char* const* step, const char* const* end, std::string* texts) {
    const auto add = [texts](const std::string& text) { texts->append(texts->empty() ? "" : " ").append(text); };
    if (value.kind() == json::Kind::kArray) {
      for (const Value& item : value.Items()) Collect(item, step, end, texts);
    } else if (step != end) {
      Collect(value[*step], step + 1, end, texts);
    } else if (value.kind() == json::Kind::kObject) {
      for (const auto& field : value.Members()) add(field.first);
    } else {
      add(value.kind() == json::Kind::kString ? value.Text() : std::string(value.raw()));
    }
  }
};

}  // namespace quorate::frontend::consul
