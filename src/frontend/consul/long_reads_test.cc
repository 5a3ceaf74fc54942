// Tests that large requests do not block the event loop, and tests the limits on request size.
#include <gmock/gmock.h>

#include <list>

#include "base/time_units.h"
#include "coord/consul/check_tags.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/api_testing.h"
#include "frontend/consul/routes/prepared_query.h"

namespace quorate::frontend::consul {
namespace {

using testing::HasSubstr;

constexpr char kLongList[] = "GET kv/big/?recurse";
constexpr char kSlowFilter[] = "GET catalog/nodes?filter=Address+matches+`(.%3F){300}z`";

class ConsulLongReadTest : public testing::Test {
 protected:
  ConsulLongReadTest() {
    for (const std::string& key : Numbered(5, "big/#")) Set(key, std::string(400'000, '\0'));
    server.Apply({Op(Verb::kSet, Node{.name = "slow", .address = std::string(500, 'a') + "z"})});
  }
  void Set(const std::string& key, std::string value) { server.Apply({Op(Verb::kSet, Entry{key, std::move(value)})}); }
  TestExchange& Open(const std::string& line, std::string body = {}) {
    server.Open(&exchanges.emplace_back(), line, std::move(body));
    server.member.executor.RunDue();
    return exchanges.back();
  }
  std::ptrdiff_t ResponseCount() const {
    return std::ranges::count_if(exchanges, [](const TestExchange& exchange) { return exchange.result.has_value(); });
  }

  TestApi server;
  std::list<TestExchange> exchanges;
};

TEST_F(ConsulLongReadTest, ListReturnsInitialStateWhenRecordsAreReplaced) {
  const net::HttpResponse before = server.RoundTrip(kLongList);
  const TestExchange& list = Open(kLongList);
  ASSERT_EQ(server.background.size(), 1U);
  Set("big/0", "changed");
  server.Apply({Op(Verb::kDeleteTree, Entry{"big/"})});
  for (const std::string& key : Numbered(5, "big/#")) Set(key, std::string(400'000, 'x'));  // Reuses freed memory.
  server.RunUntilIdle();
  EXPECT_TRUE(list.result->body == before.body);
  EXPECT_EQ(list.result->headers, before.headers);
}

TEST_F(ConsulLongReadTest, RendererMayOutliveTheApiAndTheStore) {
  auto other = std::make_unique<TestApi>();
  other->Apply({Op(Verb::kSet, Entry{"big/0", std::string(3 << 20, 'x')})});
  TestExchange exchange;
  other->Open(&exchange, kLongList);
  other->member.executor.RunDue();
  ASSERT_EQ(other->background.size(), 1U);
  const std::function<void()> task = std::move(other->background.front());
  exchange.handler.reset();
  other.reset();
  task();
  EXPECT_FALSE(exchange.result);
}

TEST_F(ConsulLongReadTest, ListsRunOneAtATimeAndPatternsDoNotDelayThem) {
  const TestExchange& slow = Open(kSlowFilter);
  ASSERT_EQ(server.background.size(), 1U);
  const std::function<void()> matching = std::move(server.background.front());
  server.background.clear();
  for (int client = 0; client < 3; ++client) Open(kLongList);
  EXPECT_EQ(server.background.size(), 1U);
  server.RunUntilIdle();
  EXPECT_EQ(ResponseCount(), 3);
  matching();
  server.RunUntilIdle();
  EXPECT_THAT(slow.result->body, HasSubstr(R"("Node":"slow")"));
}

TEST_F(ConsulLongReadTest, DisconnectedOrBackloggedClientsDoNotBlockTheQueue) {
  TestExchange &running = Open(kLongList), &queued = Open(kLongList), &starved = Open(kLongList);
  const TestExchange& last = Open(kLongList);
  running.handler.reset();
  queued.handler.reset();
  starved.has_capacity = false;
  server.RunUntilIdle();
  EXPECT_EQ(ResponseCount(), 1);
  starved.has_capacity = true;
  starved.on_capacity();
  server.RunUntilIdle();
  EXPECT_TRUE(starved.result->body == last.result->body);
}

TEST_F(ConsulLongReadTest, TransactionWaitingForRenderQueueIsAppliedOnce) {
  Open(kLongList);
  const int proposals = server.member.group.proposals;
  const TestExchange& txn =
      Open("PUT txn", R"([{"KV":{"Verb":"cas","Key":"new"}},{"KV":{"Verb":"get-tree","Key":"big"}}])");
  EXPECT_FALSE(txn.result);
  server.RunUntilIdle();
  EXPECT_EQ(txn.result->status, 200);
  EXPECT_THAT(txn.result->body, HasSubstr("big/4"));
  EXPECT_EQ(server.member.group.proposals, proposals + 1);
}

TEST_F(ConsulLongReadTest, TransactionWithLargeReadsWaitsForResponseCapacity) {
  const int proposals = server.member.group.proposals;
  TestExchange txn;
  txn.has_capacity = false;
  server.Open(&txn, "PUT txn", R"([{"KV":{"Verb":"set","Key":"new"}},{"KV":{"Verb":"get-tree","Key":"big"}}])");
  server.RunUntilIdle();
  ASSERT_EQ(server.member.group.proposals, proposals);
  txn.has_capacity = true;
  txn.on_capacity();
  EXPECT_GE(txn.reserved, 2'000'000U);
  txn.has_capacity = false;  // Its own reservation may have filled the port.
  server.RunUntilIdle();
  ASSERT_TRUE(txn.result);
  EXPECT_THAT(txn.result->body, HasSubstr("big/4"));
}

TEST_F(ConsulLongReadTest, EventFiredWhileTheListIsBuiltIsNotMissed) {
  server.Apply({Op(Verb::kSet, Event{"1", "old", "", std::string(300, 'x')})});
  const TestExchange& list = Open("GET event/list?index=1");
  ASSERT_EQ(server.background.size(), 1U);
  server.Apply({Op(Verb::kSet, Event{"2", "new"})});
  server.RunUntilIdle();
  ASSERT_TRUE(list.result);
  EXPECT_THAT(list.result->body, HasSubstr(R"("Name":"new")"));
}

TEST_F(ConsulLongReadTest, LongInvalidPatternIsStillRefused) {
  const net::HttpResponse response =
      server.RoundTrip("GET catalog/nodes?filter=Node+matches+`(" + std::string(300, 'a') + "`");
  EXPECT_EQ(response.status, 500);
  EXPECT_THAT(response.body, HasSubstr("Failed to compile regular expression"));
}

TEST_F(ConsulLongReadTest, BurstOfListsYieldsToTheLoopAndToSmallRequests) {
  server.clock.step_ns = kMillisecond;
  for (int client = 0; client < 100; ++client) server.Open(&exchanges.emplace_back(), "GET kv/?keys&stale");
  TestExchange small;
  server.Open(&small, "GET kv/absent?stale");
  EXPECT_TRUE(small.result);
  for (std::ptrdiff_t before = 0; before < 100; server.member.executor.RunFirst()) {
    ASSERT_LE(ResponseCount() - std::exchange(before, ResponseCount()), 5);
  }
}

TEST(ConsulBlockingQueriesTest, PrefixQueryIsWokenByEachChangeOfTheSameKey) {
  TestApi server;
  TestExchange unrelated;
  server.Open(&unrelated, "GET kv/z?keys&index=999");
  for (const std::string& value : Numbered(2, "#")) {
    TestExchange query;
    server.Open(&query, "GET kv/a/?keys&index=" + std::to_string(server.member.machine->revision()));
    server.RunUntilIdle();
    EXPECT_FALSE(query.result);
    server.Apply({Op(Verb::kSet, Entry{"a", value}), Op(Verb::kSet, Entry{"a/b", value})});
    server.RunUntilIdle();
    EXPECT_TRUE(query.result);
  }
}

std::string RegistrationWithTag(const std::string& tag, std::size_t checks) {
  return R"({"Name":"fat","Tags":[")" + tag + R"("],"Checks":[)" + Repeated(checks, R"({"CheckID":"c#","TTL":"1h"})") +
         "]}";
}

TEST(ConsulTagsTest, ChecksOfAServiceWithLargeTagsShowItsCurrentTagsEverywhere) {
  TestApi server;
  const std::string large(kCopiedTagBytesMax, 'x');
  ASSERT_EQ(server.RoundTrip("PUT agent/service/register", RegistrationWithTag(large, 1)).status, 200);
  EXPECT_TRUE(HasLinkedTags(*server.store().Find<Check>(NodeScopedKey("n1", "c0"))));
  for (const std::string& tag : {large, std::string("small")}) {
    const std::string shown = R"("ServiceTags":[")" + tag + "\"]";
    for (const char* path : {"health/service/fat?filter=Checks.ServiceTags+is+not+empty", "health/checks/fat",
                             "health/node/n1", "health/state/any", "agent/checks", "agent/health/service/id/fat"}) {
      EXPECT_THAT(server.RoundTrip(std::string("GET ") + path).body, HasSubstr(shown)) << path;
    }
    EXPECT_THAT(server.RoundTrip("PUT txn", R"([{"Check":{"Verb":"get","Check":{"Node":"n1","CheckID":"c0"}}}])").body,
                HasSubstr(shown));
    server.Apply({Op(Verb::kSet, Service{"n1", "fat", "fat", {"small"}})});
    for (const std::string& topic : {TopicOf(TopicKind::kChecks), TopicOf(TopicKind::kNodeChecks, "n1")})
      EXPECT_EQ(IndexOf(server.store(), topic), IndexOf(server.store(), TopicOf(TopicKind::kServices)));
  }
}

TEST(ConsulTagsTest, OverlongLengthPrefixIsStoredInItsShortestForm) {
  PackedRecord packed = Pack(Service{.tags = {"tag"}});
  const std::string shortest = packed.bytes;
  packed.bytes.replace(packed.bytes.find("\x03tag"), 1, std::string("\x83\x00", 2));
  EXPECT_EQ(Pack(Unpack<Service>(packed).value()).bytes, shortest);
}

TEST(ConsulLimitsTest, OversizedFailureMessagesStopRemainingOperations) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Node{"n", "id", std::string(1 << 20, 'a')}),
                Op(Verb::kSet, Check{"n", kSerfHealth, "", kPassing})});
  EXPECT_EQ(server.Apply(Operations(1'000, Op(Verb::kSet, Node{"n", "other"}))).failures.size(), 65U);
}

TEST(ConsulLimitsTest, TemplateIsRefusedIfItCouldGrowBeyondItsLimit) {
  PreparedQuery query{.template_type = "name_prefix_match", .service = Repeated(1'024, "${name.full}", "")};
  const std::string longest(kNameBytesMax, 'n');
  EXPECT_TRUE(ValidateTemplate(query).ok());
  EXPECT_TRUE(FillTemplate(query, longest).ok());
  query.near = "${name.full}";
  EXPECT_THAT(ValidateTemplate(query).message(), HasSubstr("1,024 placeholders"));
  EXPECT_TRUE(FillTemplate(query, "short").ok());  // An earlier version may have stored it.
  EXPECT_THAT(FillTemplate(query, longest).status().message(), HasSubstr("at most 1 MiB"));
}

TEST(ConsulLimitsTest, TemplateIsRefusedIfItsRegexpIsTooComplex) {
  const auto accepts = [](std::string regexp) {
    return ValidateTemplate({.template_type = "name_prefix_match", .regexp = std::move(regexp)}).ok();
  };
  EXPECT_TRUE(accepts(R"(^geo-db-(.{1,63})-([a-z0-9-]{1,63})\.([^\-]+?)$)"));
  EXPECT_FALSE(accepts("(.?){900}"));
  EXPECT_FALSE(accepts(Repeated(33, "(a)")));
  EXPECT_FALSE(accepts(std::string(513, 'a')));
}

}  // namespace
}  // namespace quorate::frontend::consul
