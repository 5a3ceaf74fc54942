#include "frontend/consul/routes/filter.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include "frontend/consul/input.h"
#include "frontend/consul/routes/format.h"

namespace quorate::frontend::consul {
namespace {

// Returns "true", "false", or the error without its prefix.
std::string FilterVerdict(const std::string& text) {
  const Result<Filter> filter = Filter::Create(text, ServiceSchema());
  if (!filter.ok()) return filter.status().message().substr(filter.status().message().find(": ") + 2);
  const Service service{.name = "web", .tags = {"v1"}, .port = 80, .meta = {{"env", "prod"}}, .tag_override = true};
  Output out;
  return filter->Matches({.service = &service}, out) ? "true" : "false";
}

TEST(ConsulFilterTest, ComparisonsHoldAndTheirNegationsDoNot) {
  for (const char* text : {"Port == 80",
                           "Port != -80",
                           "EnableTagOverride == T",
                           "EnableTagOverride != 0",
                           "Connect.Native == F",
                           "Kind == ``",
                           "Kind is empty",
                           "Kind matches `^$`",
                           "Kind not matches `proxy`",
                           "`` in Kind",
                           "web not in Kind",
                           "`*` not in TaggedAddresses",
                           "TaggedAddresses is empty",
                           "not TaggedAddresses.wan.Address matches `.*`",
                           "not Proxy.Upstreams.DestinationName == ``",
                           "not Proxy.Upstreams.DestinationName != a",
                           "Meta.absent != ``",
                           "Meta.absent is empty",
                           "Meta[`*`] != ``",
                           "Meta[`env`] == prod",
                           "env in Meta",
                           "prod not in Meta",
                           "v1 in Tags",
                           "v not in Tags",
                           "Service contains we",
                           "Service not matches `^e`",
                           "Tags is not empty",
                           "Port == 80 or Port == 1 and Port == 2"}) {
    EXPECT_EQ(FilterVerdict(text), "true") << text;
    EXPECT_EQ(FilterVerdict(std::string("not (") + text + ")"), "false") << text;
  }
}

TEST(ConsulFilterTest, ComparisonThatDoesNotFitTheTypeOfItsFieldIsRefused) {
  EXPECT_EQ(FilterVerdict("Weights.Other.X == 1"), R"(Selector "Weights.Other" is not valid)");
  EXPECT_EQ(FilterVerdict("Tags == a"), R"(Invalid match operator "Equal" for selector "Tags")");
  EXPECT_EQ(FilterVerdict("Tags matches a"), R"(Invalid match operator "Matches" for selector "Tags")");
  EXPECT_EQ(FilterVerdict("Weights == 1"), R"(Invalid match operator "Equal" for selector "Weights")");
  EXPECT_EQ(FilterVerdict("8 in Port"), R"(Invalid match operator "In" for selector "Port")");
  EXPECT_EQ(FilterVerdict("Port is empty"), R"(Invalid match operator "Is Empty" for selector "Port")");
  EXPECT_EQ(FilterVerdict("Port == a"), R"(Failed to coerce value "a" for selector "Port")");
  EXPECT_EQ(FilterVerdict("Connect.Native == 2"), R"(Failed to coerce value "2" for selector "Connect.Native")");
}

TEST(ConsulFilterTest, TextAfterACompleteExpressionIsRefused) {
  EXPECT_EQ(FilterVerdict("Port == 80 Port == 1"), "1:12: expected and, or, or the end");
  EXPECT_EQ(FilterVerdict("Port == 80)"), "1:11: expected and, or, or the end");
}

TEST(ConsulFilterTest, MalformedComparisonIsRefusedWithItsPosition) {
  for (const auto& [text, error] : {std::pair{"(Port == 80", "1:12: expected )"},
                                    {"Meta[env == a", "1:10: expected ]"},
                                    {"Tags is", "1:8: expected empty"},
                                    {"Tags is != empty", "1:9: expected empty"},
                                    {"Service web", "1:9: expected ==, !=, in, contains, matches or is"},
                                    {"Port not == 80", "1:10: expected ==, !=, in, contains, matches or is"}}) {
    EXPECT_EQ(FilterVerdict(text), error) << text;
  }
}

TEST(ConsulFilterTest, ComparisonsWithOtherValuesDoNotHold) {
  for (const char* text : {"Port == 8", "Service == we", "Service is empty", "not Service != in", "not Service != not",
                           "Port == 80 and Port == 1", "Meta.absent == ``", "TaggedAddresses.wan.Port == 0"}) {
    EXPECT_EQ(FilterVerdict(text), "false") << text;
  }
}

TEST(ConsulFilterTest, ExpressionHasAtMost256ComparisonsAnd32Levels) {
  std::string wide = "Port == 80", nested = wide, negated = wide;
  for (int count = 1; count < 256; ++count) wide += " and Port == 80";
  for (int level = 0; level < 32; ++level) {
    nested.insert(0, "(").append(")");
    negated.insert(0, "not ");
  }
  for (const std::string& text : {wide, nested, negated}) EXPECT_EQ(FilterVerdict(text), "true");
  for (const std::string& text : {wide + " or Port == 1", "(" + nested + ")", "not " + negated})
    EXPECT_EQ(FilterVerdict(text), "the expression is too large");
}

class ConsulInstanceFilterTest : public testing::Test {
 protected:
  static Result<Filter> Parse(const std::string& text) { return Filter::Create(text, InstanceSchema()); }
  bool Exceeds(std::size_t budget, const std::string& text) const {
    const Result<Filter> filter = Parse(text);
    Output out(budget);
    EXPECT_TRUE(filter->Prepare(out).ok());
    filter->Matches(item, out);
    return out.full();
  }

  const Node node{"node"};
  const Service service{};
  const Check small{.id = "small"}, large{.id = "large", .output = std::string(10'000, 'o')};
  const Instance instance{&node, &service, {&small, &large}};
  const FilterItem item{.node = &node, .service = &service, .instance = &instance};
};

TEST_F(ConsulInstanceFilterTest, ComparisonThroughAListHoldsIfItHoldsForAnyItem) {
  for (const auto& [text, expected] : {std::pair{"", true},
                                       {"Checks.CheckID == large", true},
                                       {"Checks.CheckID != large", true},
                                       {"Checks.CheckID == other", false},
                                       {"Checks is empty", false},
                                       {"Node.Meta is empty", true}}) {
    Output out;
    EXPECT_EQ(Parse(text)->Matches(item, out), expected) << text;
  }
}

TEST_F(ConsulInstanceFilterTest, OnlyAFilterWithAPatternUsesThePatternQueue) {
  EXPECT_EQ(Parse("Node.Node == a")->queue(), RenderQueue::kPlain);
  EXPECT_EQ(Parse("Node.Node matches ``")->queue(), RenderQueue::kPatterns);
}

TEST_F(ConsulInstanceFilterTest, LongPatternsAreCompiledByPrepareInsteadOfWhileParsing) {
  const std::string prefix = "Node.Node == `(` or Node.Node matches `" + std::string(254, 'a');
  EXPECT_FALSE(Parse(prefix + "(`").ok());
  const Result<Filter> invalid = Parse(prefix + "a(`"), valid = Parse(prefix + "|n`");
  ASSERT_TRUE(invalid.ok() && valid.ok());
  Output out, limited(1'000);
  EXPECT_TRUE(invalid->Prepare(limited).ok());
  EXPECT_TRUE(limited.full());
  EXPECT_FALSE(invalid->Prepare(out).ok());
  ASSERT_TRUE(valid->Prepare(out).ok());
  EXPECT_TRUE(valid->Matches(item, out));
}

TEST_F(ConsulInstanceFilterTest, WorkIsChargedOnlyForTheFieldsAndThePatternsThatAreUsed) {
  EXPECT_TRUE(Exceeds(10, "Node.Node == a"));
  EXPECT_FALSE(Exceeds(100, "Checks.CheckID == large"));
  EXPECT_TRUE(Exceeds(5'000, "x in Checks.Output"));
  EXPECT_TRUE(Exceeds(5'000, "Node.Node matches `a{500}`"));
  const std::string comparison = "Node.Node matches " + std::string(200, 'a');
  EXPECT_TRUE(Exceeds(1'000'000, comparison + " or " + comparison));
  EXPECT_FALSE(Exceeds(2'000'000, comparison + " or " + comparison));  // The first pattern is already compiled.
}

// Calls `visit` with the selector of each text, number and flag in `json`, except for those in lists of texts.
void VisitScalars(Value json, const std::string& selector,
                  const std::function<void(const std::string&, Value)>& visit) {
  if (json.kind() == json::Kind::kArray) {
    for (const Value& element : json.Items()) {
      if (element.kind() == json::Kind::kObject) VisitScalars(element, selector, visit);
    }
  } else if (json.kind() == json::Kind::kObject) {
    for (const auto& [name, member] : json.Members())
      VisitScalars(member, (selector.empty() ? "" : selector + ".") + std::string(name), visit);
  } else {
    visit(selector, json);
  }
}

TEST(ConsulFilterTest, EachFieldOfEachFormatSelectsWhatTheResponseShows) {
  const Node node{"n-name", "n-id", "n-address", "n-dc", {{"wan", "n-wan"}}, {{"rack", "n-rack"}}, 1, 2};
  const Service service{"n-name",           "s-id", "s-name", {"s-tag"}, "s-address", 3, {{"lan", "s-lan", 4}},
                        {{"env", "s-env"}}, 5,      6,        true,      7,           8, {{"s-port", 3, true}}};
  const Check check{"n-name",  "c-id",   "c-name", "c-status", "c-notes", "c-output", "s-id", "s-name",
                    {"s-tag"}, "c-type", {},       false,      false,     9,          10};
  const Instance instance{&node, &service, {&check}};
  const std::pair<const FilterSchema*, std::function<void(Output&)>> formats[] = {
      {&NodeSchema(), [&](Output& out) { WriteJson(out, node); }},
      {&ServiceSchema(), [&](Output& out) { WriteJson(out, service); }},
      {&ServiceSchema(), [&](Output& out) { WriteAgentJson(out, service); }},
      {&CheckSchema(), [&](Output& out) { WriteJson(out, check, &service); }},
      {&CatalogServiceSchema(), [&](Output& out) { WriteCatalogService(out, instance); }},
      {&InstanceSchema(), [&](Output& out) { WriteJson(out, instance); }}};

  for (const auto& [schema, write] : formats) {
    Output written;
    write(written);
    const std::string json = written.Take();
    Input input(json);
    int fields = 0;
    VisitScalars(input.root(), "", [&](const std::string& selector, Value value) {
      const Result<Filter> filter = Filter::Create(selector + " == " + std::string(value.raw()), *schema);
      ASSERT_TRUE(filter.ok()) << filter.status().message();
      Output out;
      EXPECT_TRUE(filter->Matches({&node, &service, &check, &instance}, out)) << selector;
      ++fields;
    });
    EXPECT_GE(fields, 8) << json;
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
