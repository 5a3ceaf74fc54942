// Fuzzes Consul's HTTP API, down to the state machine. The first byte of the input selects whether ACLs are enabled.
// Each following line is a request: the method, the path after /v1/, and the body. '@' stands for the id that the
// server returned most recently.
#include <list>

#include "base/time_units.h"
#include "frontend/consul/api.h"
#include "frontend/json/scanner.h"
#include "fuzz/target.h"
#include "host/member_testing.h"

namespace quorate::fuzz {
namespace {

struct Exchange final : net::HttpExchange {
  void Respond(net::HttpResponse response) override {
    CHECK(!sent_response) << "answered twice";
    frontend::json::Document document{response.body, {}};
    std::string error;
    CHECK(response.content_type != "application/json" || ScanWhole(&document, &error)) << error << response.body;
    for (const auto& [name, value] : response.headers) CHECK(value.find('\n') == value.npos) << name;
    sent_response = std::move(response);
  }
  void Begin(const net::HttpResponse&) override {}
  void Write(std::string) override {}
  void End() override { Respond({}); }
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::string peer() const override { return "192.0.2.1:4711"; }

  std::optional<net::HttpResponse> sent_response;
  std::unique_ptr<net::HttpHandler> handler;
};

struct CountingRandom final : env::Random {
  std::uint64_t Next() override { return ++draws; }
  std::uint64_t draws = 0;
};

std::string_view TakeUpTo(char end, std::string_view* text) {
  const std::string_view part = text->substr(0, text->find(end));
  text->remove_prefix(std::min(part.size() + 1, text->size()));
  return part;
}

net::HttpRequest ParseRequestLine(std::string_view line, const std::string& id) {
  std::string filled;
  for (const char letter : line) letter == '@' ? filled += id : filled += letter;
  line = filled;
  return {std::string(TakeUpTo(' ', &line)),
          "/v1/" + std::string(TakeUpTo(' ', &line)),
          std::string(line),
          {{"x-consul-token", "master"}}};
}

}  // namespace

std::vector<std::string> Seeds() {
  return {
      R"(0GET kv/a?recurse&index=9&wait=1s
PUT session/create {"TTL":"10s","LockDelay":1,"Behavior":"delete","Checks":[]}
PUT kv/a/%22b?acquire=@&flags=7&modify-index value
PUT txn [{"KV":{"Verb":"cas","Key":"a/c","Value":"eA==","Index":0}},{"KV":{"Verb":"get-tree","Key":"a"}}]
GET kv/a?keys&separator=/&limit=1&after=a&pretty
PUT session/renew/@
DELETE kv/a?recurse&fence=3
PUT session/destroy/@)",
      R"(0PUT catalog/register {"Node":"a","Address":"::1","Service":{"Service":"w","Tags":["t"]},"Check":{"Name":"c"}}
GET health/service/w?near=a&filter=not+(Checks.Status+==+passing)+and+t+in+Service.Tags+or+Node.Meta["k"]+is+empty
GET catalog/node/a?filter=ID+matches+`^(w|x)*`&index=5
PUT coordinate/update {"Node":"a","Coord":{"Vec":[1,2,3,4,5,6,7,8e3],"Height":0.5}}
PUT txn [{"Check":{"Verb":"set","Check":{"Node":"a","Name":"c","Definition":{"Header":{"h":["1"]},"TTL":"1s"}}}}]
PUT catalog/deregister {"Node":"n1"}
GET agent/self?pretty)",
      R"(0PUT agent/service/register {"Name":"w","Address":"192.0.2.1","Meta":{"k":"v"},"Checks":[{"TTL":"9s"}]}
PUT agent/check/update/service:w {"Status":"passing","Output":"\u2028"}
POST query {"Name":"q","Template":{"Type":"name_prefix_match","Regexp":"(.)$"},"Service":{"Service":"${match(1)}"}}
GET query/qw/execute?near=_ip&limit=2
PUT agent/service/maintenance/w?enable=true
GET agent/health/service/name/w
PUT event/fire/e?service=w&tag=.* load
GET event/list?index=1)",
      R"(0PUT quorate/instance/w/i {"Address":"192.0.2.1","Port":80,"Tags":["t"],"Meta":{"k":"v"},"TTL":"1s"}
PUT agent/service/register {"Name":"w","Ports":[{"Name":"http","Port":80,"Default":true},{"Name":"m","Port":9}]}
GET health/state/any?node-meta=quorate-instance:&filter=ServiceName+==+w
GET quorate/services
GET quorate/services/w
DELETE quorate/instance/w/i)",
      R"(1PUT acl/policy {"Name":"p","Rules":"key_prefix \"a\" { policy = \"list\" } /* */ acl = \"read\""}
PUT acl/role {"Name":"r","Policies":[{"ID":"@"}],"NodeIdentities":[{"NodeName":"n","Datacenter":"dc1"}]}
PUT acl/token {"Roles":[{"Name":"r"}],"ExpirationTime":"1970-01-01T03:00:00.5+01:00"}
PUT acl/create {"Rules":"{\"key\":[{\"a\":{\"policy\":\"write\"}}]}"}
DELETE kv/ab?recurse&token=@
POST acl/rules/translate node "" { policy = "deny" }
GET acl/tokens
GET snapshot)",
      "0PUT quorate/import " +
          coord::consul::EncodeOperations({Op(coord::consul::Verb::kImport, coord::consul::Service{"n1", "w", "w"}),
                                           Op(coord::consul::Verb::kErase, coord::consul::Node{"n1"})})
              .operations +
          "\nGET health/service/w\nGET health/state/any\nGET catalog/services"};
}

void Run(std::string_view input) {
  if (input.empty()) return;
  host::TestMember member;
  CountingRandom random;
  frontend::consul::Options options;
  options.node = "n1";
  options.acl.enabled = input[0] % 2 != 0;
  options.acl.master_token = "master";
  frontend::consul::Api api(options, {member.backend, member.machine->consul(), member.executor, member.clock, random});
  std::list<Exchange> exchanges;
  std::string id;
  for (input.remove_prefix(1); !input.empty() && exchanges.size() < 32;) {
    net::HttpRequest request = ParseRequestLine(TakeUpTo('\n', &input), id);
    Exchange& exchange = exchanges.emplace_back();
    exchange.handler = api.OpenHttp(request, exchange);
    if (exchange.handler == nullptr) api.Handle(request, std::bind_front(&Exchange::Respond, &exchange));
    member.executor.RunDue();
    if (exchange.sent_response && exchange.sent_response->body.starts_with(R"({"ID":")"))
      id = exchange.sent_response->body.substr(7, 36);
  }
  member.executor.RunFor(2 * kSecond);
  std::size_t unanswered = 0;
  for (const Exchange& exchange : exchanges) unanswered += exchange.sent_response ? 0 : 1;
  CHECK(unanswered == api.blocked_count()) << "a request is neither answered nor waits";
  exchanges.clear();
  CHECK(api.blocked_count() == 0) << "a query waits without its client";
}

}  // namespace quorate::fuzz
