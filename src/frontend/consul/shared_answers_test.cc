// Tests which callers share the answer to a list of the catalog, and that sharing never changes what a caller sees.
#include <gmock/gmock.h>
#include <zlib.h>

#include <array>
#include <list>
#include <map>
#include <random>
#include <ranges>

#include "coord/consul/indexes.h"
#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

constexpr char kReadsAll[] = R"(node_prefix "" {policy=read} service_prefix "" {policy=read} )";

std::string Join(const Strings& parts) {
  return std::ranges::to<std::string>(std::views::join(parts));
}

std::string Gunzip(std::string compressed) {
  z_stream stream{};
  EXPECT_EQ(inflateInit2(&stream, 16 + MAX_WBITS), Z_OK);
  std::string plain(8 << 20, '\0');
  stream.next_in = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_in = static_cast<uInt>(compressed.size());
  stream.next_out = reinterpret_cast<Bytef*>(plain.data());
  stream.avail_out = static_cast<uInt>(plain.size());
  EXPECT_EQ(inflate(&stream, Z_FINISH), Z_STREAM_END);
  plain.resize(stream.total_out);
  inflateEnd(&stream);
  return plain;
}

// The service "web" is too large to render on the event loop, so each rendering is one background task.
class ConsulSharedAnswerTest : public testing::Test {
 protected:
  ConsulSharedAnswerTest() {
    for (const std::string& node : Numbered(40, "host-#")) {
      server.Apply({Op(Verb::kSet, Node{node}), Op(Verb::kSet, Service{node, "web", "web"}),
                    Op(Verb::kSet, Check{node, "c", "c", kPassing, std::string(20'000, 'n'), "", "web"})});
    }
  }

  void Flap() { server.Apply({Op(Verb::kReport, Check{.node = "host-0", .id = "c", .output = NextOutput()})}); }
  std::string NextOutput() { return "flap-" + std::to_string(++flaps); }
  std::string CurrentIndex() { return std::to_string(IndexOf(server.store(), TopicOf(TopicKind::kService, "web"))); }

  TestExchange& Open(const std::string& query, const std::string& token, net::HttpHeaders headers = {}) {
    headers.emplace_back("x-consul-token", token);
    net::HttpRequest request{"GET", "/v1/health/service/web" + query, "", std::move(headers)};
    TestExchange& exchange = exchanges.emplace_back();
    exchange.handler = server.api.OpenHttp(request, exchange);
    server.member.executor.RunDue();
    return exchange;
  }
  // Runs until all is idle, and returns the number of lists that were rendered in the background.
  int CountRenderings(const std::function<void()>& during_each = [] {}) {
    int count = 0;
    for (server.member.executor.RunDue(); !server.background.empty(); server.member.executor.RunDue()) {
      during_each();
      server.RunBackgroundTask();
      ++count;
    }
    return count;
  }

  TestApi server;
  std::list<TestExchange> exchanges;
  int flaps = 0;
};

TEST_F(ConsulSharedAnswerTest, OneChangeIsRenderedOnceForAllWatchersWhoseTokensSeeTheSame) {
  const std::string query = "?index=" + CurrentIndex();
  for (const std::string& name : Numbered(20, "t#")) {
    const std::string rules = R"(node_prefix "host-" {policy=read} service web {policy=read} service )" + name;
    Open(query + "&wait=" + name.substr(1) + "m", AddTokenWithRules(server, name, rules + " {policy=write}"));
  }
  Open(query + "&stale", AddTokenWithRules(server, "all", kReadsAll));
  Flap();

  EXPECT_EQ(CountRenderings(), 1);
  for (const TestExchange& exchange : exchanges) {
    EXPECT_THAT(exchange.result->body, testing::HasSubstr("flap-1"));
    EXPECT_EQ(ResponseHeader(*exchange.result, "X-Consul-Index"), CurrentIndex());
  }
}

TEST_F(ConsulSharedAnswerTest, ChangesDuringTheRenderingDoNotMakeWaitingCallersRenderAgain) {
  const std::string index = CurrentIndex();
  for (int client = 0; client < 10; ++client) Open("", TestApi::kMaster);
  EXPECT_EQ(CountRenderings([this] { Flap(); }), 1);
  for (const TestExchange& exchange : exchanges) EXPECT_EQ(ResponseHeader(*exchange.result, "X-Consul-Index"), index);
}

TEST_F(ConsulSharedAnswerTest, CallerThatArrivesAfterAChangeDoesNotGetTheAnswerInFlight) {
  const TestExchange& early = Open("", TestApi::kMaster);
  Flap();
  const TestExchange& late = Open("", TestApi::kMaster);
  EXPECT_EQ(CountRenderings(), 2);
  EXPECT_THAT(early.result->body, testing::Not(testing::HasSubstr("flap-1")));
  EXPECT_THAT(late.result->body, testing::HasSubstr("flap-1"));
}

TEST_F(ConsulSharedAnswerTest, CallerWithoutAReadBarrierGetsNoSharedAnswer) {
  EXPECT_EQ(server.RoundTrip("GET health/service/web").status, 200);
  server.member.group.current_status.leadership.leader.reset();
  server.member.group.fate = replica::Fate::kNoLeader;
  EXPECT_EQ(StatusAndBody(server.RoundTrip("GET health/service/web")), "500 No cluster leader");
}

TEST_F(ConsulSharedAnswerTest, RightsThatEndWhileACallerWaitsNoLongerCount) {
  Open("", TestApi::kMaster);
  const TestExchange& narrowed = Open("", AddTokenWithRules(server, "narrowed", kReadsAll));
  const TestExchange& revoked = Open("", AddTokenWithRules(server, "revoked", kReadsAll));
  AddTokenWithRules(server, "narrowed", std::string(kReadsAll) + "node host-7 {policy=deny}");
  server.Apply({Op(Verb::kDelete, Token{"revoked"})});
  server.RunUntilIdle();
  EXPECT_EQ(narrowed.result->status, 200);
  EXPECT_THAT(narrowed.result->body, testing::Not(testing::HasSubstr("host-7")));
  EXPECT_EQ(StatusAndBody(*revoked.result), "403 ACL not found");
}

TEST_F(ConsulSharedAnswerTest, CallersThatLeaveOrHaveNoRoomDoNotHoldUpTheOthers) {
  TestExchange& rendering = Open("", TestApi::kMaster);
  TestExchange& full = Open("", TestApi::kMaster);
  const TestExchange& last = Open("", TestApi::kMaster);
  rendering.handler.reset();
  full.has_capacity = false;
  server.RunUntilIdle();
  EXPECT_FALSE(full.result);
  ASSERT_TRUE(last.result);

  full.has_capacity = true;
  full.on_capacity();
  EXPECT_EQ(CountRenderings(), 0);
  EXPECT_TRUE(full.result->body == last.result->body);
}

TEST_F(ConsulSharedAnswerTest, AnswerIsCompressedOnlyIfItIsLongAndEveryReceiverAcceptsThat) {
  const struct {
    std::string query, accept_encoding, agent;
    bool is_compressed;
  } cases[] = {{"", "gzip", "", true},           {"", "", "", false},
               {"", "br, GZip;q=0.5", "", true}, {"", "gzip;q=0.0, br", "", false},
               {"", "x-gzip2", "", false},       {"?pretty", "gzip", "", true},
               {"?tag=none", "gzip", "", false}, {"?cached", "gzip", "", true},
               {"", "gzip", "host-1", true},     {"?cached", "gzip", "host-1", false}};
  for (const auto& [query, accept_encoding, agent, is_compressed] : cases) {
    SCOPED_TRACE(testing::Message() << query << " " << accept_encoding << " " << agent);
    const std::string plain = server.RoundTrip("GET health/service/web" + query).body;
    const TestExchange& exchange =
        Open(query, TestApi::kMaster, {{"accept-encoding", accept_encoding}, {kNodeHeader, agent}});
    server.RunUntilIdle();
    EXPECT_EQ(ResponseHeader(*exchange.result, "Content-Encoding"), is_compressed ? "gzip" : "absent");
    EXPECT_TRUE((is_compressed ? Gunzip(exchange.result->body) : exchange.result->body) == plain);
  }
}

TEST(ConsulSharedCheckListTest, CheckOfARenamedServiceShowsItsCurrentLinkedTags) {
  TestApi server(/*level=*/12);
  server.Apply({Op(Verb::kSet, Node{"a"}), Op(Verb::kSet, Service{"a", "1", "old", {std::string(5'000, 'x')}}),
                Op(Verb::kSet, Check{.node = "a", .id = "c", .service_id = "1"})});
  for (const char* tag : {"first", "second"}) {
    server.Apply({Op(Verb::kSet, Service{"a", "1", "new", {tag}})});
    EXPECT_THAT(server.RoundTrip("GET health/checks/old").body, testing::HasSubstr(tag));
  }
}

// Makes random changes, policies and requests over a few names, which are prefixes of each other.
class RandomCatalog {
 public:
  static constexpr std::array kNodes{"N-a", "N-ab", "N-Ab", "N-b"};
  static constexpr std::array kServices{"S-a", "S-ab", "S-AB", "S-b"};
  static constexpr char kNodeId[] = "aaaaaaaa-0000-4000-8000-000000000000";

  explicit RandomCatalog(unsigned seed) : random_(seed) {}

  template <class Choices = std::initializer_list<std::string>>
  std::string Pick(const Choices& choices) {
    return *(choices.begin() + random_() % choices.size());
  }
  bool OneIn(unsigned count) { return random_() % count == 0; }

  std::string Rules() {
    std::string rules = OneIn(2) ? kReadsAll : "";
    for (unsigned count = random_() % 4; count > 0; --count) {
      const bool is_node = OneIn(2);
      const std::string name = is_node ? Pick(kNodes) : Pick(kServices);
      rules += is_node ? "node" : "service";
      rules += OneIn(2) ? " \"" + name : "_prefix \"" + name.substr(0, random_() % 5);
      rules += "\" {policy=" + Pick({"read", "write", "deny"}) + "} ";
    }
    return rules;
  }

  Operation Change() {
    const Verb verb = OneIn(8) ? Verb::kDelete : OneIn(8) ? Verb::kImport : Verb::kSet;
    const std::string node = Pick(kNodes);
    if (OneIn(10)) {
      return Op(verb, Note{kCoordinateNotePrefix + Lower(node), R"({"Vec":[)" + Pick({"1", "2", "4"}) + "]}"});
    }
    if (OneIn(3)) {
      Pairs meta = OneIn(5) ? NumberedPairs(70) : Pairs();
      meta.insert(meta.end(), {{"rack", Pick({"1", "2"})}, {"zone", Pick({"1", "2"})}});
      return Op(verb, Node{.name = node, .id = OneIn(8) ? kNodeId : "", .meta = std::move(meta)});
    }
    if (OneIn(2)) {
      const std::string tag = OneIn(4) ? std::string(5'000, Pick({"x", "y"})[0]) : Pick({"x", "y"});
      return Op(verb, Service{node, Pick({"1", "2"}), Pick(kServices), {tag}});
    }
    return Op(verb == Verb::kImport ? Verb::kSet : verb, Check{.node = node,
                                                               .id = Pick({"1", "2"}),
                                                               .status = Pick({kPassing, kWarning, kCritical}),
                                                               .service_id = Pick({"", "1", "2"})});
  }

  std::string Target() {
    const std::string node = Pick(kNodes), service = Pick(kServices);
    return "GET " +
           Pick({"catalog/nodes", "catalog/services", "catalog/service/" + service, "catalog/node/" + node,
                 std::string("catalog/node/") + kNodeId, "catalog/node-services/" + node, "health/service/" + service,
                 "health/checks/" + service, "health/node/" + node, "health/state/any", "health/state/critical"}) +
           Pick({"?", "?", "?passing", "?tag=x", "?node-meta=rack:1", "?near=N-a"});
  }

 private:
  std::minstd_rand random_;
};

TEST(ConsulSharedAnswerPropertyTest, SharedAnswerEqualsAFreshOneAndShowsNothingThatItsTokenMayNotRead) {
  int unshared = 0, nonempty = 0;
  for (unsigned seed = 1; seed <= 8; ++seed) {
    RandomCatalog random(seed);
    TestApi server([&random](Options& options, ApiContext&) { options.acl.default_allow = random.OneIn(3); });
    std::map<std::string, Rights> tokens;
    std::array<std::string, 6> targets;
    for (std::string& target : targets) target = random.Target();

    for (int step = 0; step < 120; ++step) {
      server.Apply({random.Change()});
      if (random.OneIn(4)) targets[step % targets.size()] = random.Target();
      if (random.OneIn(3)) {
        const std::string rules = random.Rules();
        Rights rights(server.api.options().acl.default_allow);
        for (const Rule& rule : *ParseRules(rules, Syntax::kCurrent)) rights.Add(rule);
        tokens.insert_or_assign(AddTokenWithRules(server, random.Pick({"t1", "t2", "t3", "t4"}), rules), rights);
      }

      for (const std::string& target : targets) {
        for (const auto& [token, rights] : tokens) {
          SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step) + ", " + target);
          const net::HttpResponse got = server.RoundTrip(target, "", token);
          const net::HttpResponse fresh =
              server.RoundTrip(target + "&unshared=" + std::to_string(++unshared), "", token);
          ASSERT_EQ(StatusAndBody(got), StatusAndBody(fresh));
          ASSERT_EQ(got.headers, fresh.headers);
          nonempty += got.body.size() > 40 ? 1 : 0;

          // The records of a node may spell its name in different ways, and the rules then apply to one of them.
          const auto shows = [&got](const std::string& name) { return got.body.contains('"' + name + '"'); };
          for (const char* node : {"N-a", "N-b"}) ASSERT_TRUE(!shows(node) || rights.CanRead(Resource::kNode, node));
          for (const char* service : {"S-a", "S-ab", "S-AB", "S-b"}) {
            const bool may_have_an_old_name = target.contains("health/service/");  // In a check that is not updated.
            ASSERT_TRUE(!shows(service) || may_have_an_old_name || rights.CanRead(Resource::kService, service));
          }
        }
      }
    }
  }
  EXPECT_GT(nonempty, unshared / 10);
}

TEST(ConsulSharedAnswerPropertyTest, IndexesSelectWhatAScanSelects) {
  RandomCatalog random(1);
  TestApi server;
  for (int step = 0; step < 400; ++step) {
    server.Apply({random.Change()});
    const std::string rack = random.Pick({"1", "2", "3"}), zone = random.Pick({"1", "2"});
    const std::string meta = Join({"?node-meta=rack:", rack, "&node-meta=zone:", zone});
    const std::string status = random.Pick({kPassing, kWarning, kCritical}), state = "health/state/" + status;
    const auto body = [&server](const std::string& target) { return StatusAndBody(server.RoundTrip("GET " + target)); };

    const std::string nodes = Join({"catalog/nodes?filter=Meta.rack==", rack, "+and+Meta.zone==", zone});
    ASSERT_EQ(body("catalog/nodes" + meta), body(nodes));
    ASSERT_EQ(body("catalog/services" + meta),
              body(Join({"catalog/services?filter=NodeMeta.rack==", rack, "+and+NodeMeta.zone==", zone})));
    ASSERT_EQ(body(state), body("health/state/any?filter=Status==" + status));

    std::string on_those_nodes = "?filter=Node==none";
    for (const std::string& node : FieldOfEachItem(server.RoundTrip("GET " + nodes), "Node"))
      on_those_nodes += Join({"+or+Node+matches+`(?i)^", node, "$`"});
    ASSERT_EQ(body(state + meta), body(state + on_those_nodes));
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
