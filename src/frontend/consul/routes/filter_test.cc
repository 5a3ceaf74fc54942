#include "frontend/consul/routes/filter.h"

#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/format.h"

namespace quorate::frontend::consul {
namespace {

// Returns "true", "false", or the error without its prefix.
std::string FilterVerdict(const std::string& text) {
  const auto write = [](Output& out, const Service& item) { WriteJson(out, item); };
  const Result<Filter> filter = Filter::Create(text, *SchemaSample().service, write);
  if (!filter.ok()) return filter.status().message().substr(filter.status().message().find(": ") + 2);
  const Service service{.name = "web", .tags = {"v1"}, .port = 80, .meta = {{"env", "prod"}}, .tag_override = true};
  Output out;
  return filter->Matches(service, write, out) ? "true" : "false";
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
  EXPECT_EQ(FilterVerdict("8 in Port"), R"(Invalid match operator "In" for selector "Port")");
  EXPECT_EQ(FilterVerdict("Port is empty"), R"(Invalid match operator "Is Empty" for selector "Port")");
  EXPECT_EQ(FilterVerdict("Port == a"), R"(Failed to coerce value "a" for selector "Port")");
  EXPECT_EQ(FilterVerdict("Connect.Native == 2"), R"(Failed to coerce value "2" for selector "Connect.Native")");
}

TEST(ConsulFilterTest, TextAfterACompleteExpressionIsRefused) {
  EXPECT_EQ(FilterVerdict("Port == 80 Port == 1"), "1:12: expected and, or, or the end");
  EXPECT_EQ(FilterVerdict("Port == 80)"), "1:11: expected and, or, or the end");
}

}  // namespace
}  // namespace quorate::frontend::consul
