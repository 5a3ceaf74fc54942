#include "frontend/consul/routes/prepared_query.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "frontend/consul/query/pattern.h"
#include "frontend/consul/routes/catalog_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulPreparedQueryTest : public ConsulCatalogFixture {
 protected:
  static PreparedQuery Template(const std::string& name, const std::string& service, const std::string& regexp = {}) {
    return {
        .id = "id-" + name, .name = name, .template_type = "name_prefix_match", .regexp = regexp, .service = service};
  }
  static std::string ServiceOrError(const Result<PreparedQuery>& query) {
    return query.ok() ? query->service : query.status().message();
  }
  std::string Resolve(const std::string& name) const { return ServiceOrError(ResolveQuery(server.store(), name)); }
  std::string MatchingIds(PreparedQuery query) const {
    query.service = "web";
    std::string ids;
    for (const Instance& instance : RunQuery(server.store(), query)) ids += instance.service->id;
    return ids;
  }
};

TEST_F(ConsulPreparedQueryTest, PlaceholdersAreReplacedByPartsOfTheName) {
  for (const auto& [text, filled] : {std::pair{"}<${name.full}>", "}<geo-db-eu>"},
                                     {"${ name.suffix }+${name.prefix}", "db-eu+geo-"},
                                     {"a${agent.segment}b", "ab"},
                                     {"$a$$b$${name.full}$$${name.prefix}$", "$a$b${name.full}$geo-$"},
                                     {"${match(0)} ${match( 1 )} ${match(2)} ${match(3)}.", "-db-eu db eu ."}}) {
    EXPECT_EQ(ServiceOrError(FillTemplate(Template("geo-", text, "-(.*)-(.*)"), "geo-db-eu")), filled);
  }
}

TEST_F(ConsulPreparedQueryTest, MalformedPlaceholderIsRefusedOnlyInATemplate) {
  for (const char* text : {"${name.full", "${}", "${other(1)}", "${match(11}", "${match(x)}"}) {
    EXPECT_EQ(ValidateTemplate(Template("t", text)).message(), std::string("Bad format '") + text + "' in Service");
    EXPECT_EQ(ServiceOrError(FillTemplate({.service = text}, "t")), text);
  }
  EXPECT_FALSE(ValidateTemplate({.template_type = "name_prefix_match", .tags = {"${"}}).ok());
  EXPECT_FALSE(ValidateTemplate({.template_type = "name_prefix_match", .node_meta = {{"k", "${"}}}).ok());
}

TEST_F(ConsulPreparedQueryTest, AllFieldsAreFilledAndEmptyTagsAreRemovedOnRequest) {
  PreparedQuery query = Template("", "");
  query.near = "${name.full}";
  query.tags = query.ignored_checks = query.datacenters = {query.near, "${match(1)}"};
  query.node_meta = query.service_meta = {{"k", query.near}};
  const Result<PreparedQuery> filled = FillTemplate(query, "x");
  ASSERT_TRUE(filled.ok());
  EXPECT_EQ(filled->near + filled->node_meta[0].value + filled->service_meta[0].value, "xxx");
  for (const Strings& list : {filled->tags, filled->ignored_checks, filled->datacenters})
    EXPECT_EQ(list, (Strings{"x", ""}));
  query.remove_empty_tags = true;
  EXPECT_EQ(FillTemplate(query, "x")->tags, Strings{"x"});
}

TEST_F(ConsulPreparedQueryTest, RegexpIsAcceptedUpToItsLimits) {
  const auto error = [](const std::string& regexp) { return ValidateTemplate(Template("t", "s", regexp)).message(); };
  std::string largest = "a{1000}b{1000}c{1000}d{900}";
  largest.append(4'000 - Pattern(largest).instructions(), 'e');
  EXPECT_EQ(error(largest), "");
  EXPECT_PRED2(MatchesWithGaps, error(largest + "e"), "Bad Regexp: it is too complex...");
  EXPECT_EQ(error(std::string(512, 'a')), "");
  EXPECT_EQ(error(Repeated(32, "(a)")), "");
  EXPECT_EQ(error("("), "Bad Regexp: error parsing regexp: missing closing ): `(`");
}

TEST_F(ConsulPreparedQueryTest, NameResolvesToTheExactQueryOrElseToTheTemplateWithTheLongestPrefix) {
  Set(PreparedQuery{.id = "plain-id", .name = "abc", .service = "plain"}, Template("a", "short ${name.suffix}"),
      Template("ab", "long ${name.suffix}"));
  for (const auto& [name, service] : {std::pair{"PLAIN-ID", "plain"},
                                      {"ABC", "plain"},
                                      {"abcd", "long cd"},
                                      {"ab", "long "},
                                      {"ax", "short x"},
                                      {"x", "Query not found"}}) {
    EXPECT_EQ(Resolve(name), service) << name;
  }
  Set(Template("", "any"));
  EXPECT_EQ(Resolve(std::string(kNameBytesMax, 'x')), "any");
  EXPECT_EQ(Resolve(std::string(kNameBytesMax + 1, 'x')), "Query not found");
}

TEST_F(ConsulPreparedQueryTest, QueryReturnsTheHealthyInstancesWithItsTagsAndMetadata) {
  Set(Node{.name = "a", .meta = {{"rack", "1"}}}, Service{"a", "1", "web", {"x"}}, Service{"a", "2", "web", {"x", "y"}},
      Service{.node = "n1", .id = "3", .name = "web", .meta = {{"env", "prod"}}}, Service{"n1", "4", "web"},
      Check{.node = "a", .id = "slow", .status = kWarning, .service_id = "2"},
      Check{.node = "n1", .id = "down", .status = kCritical, .service_id = "4"});
  EXPECT_EQ(MatchingIds({}), "123");
  EXPECT_EQ(MatchingIds({.only_passing = true}), "13");
  EXPECT_EQ(MatchingIds({.ignored_checks = {"down"}}), "1234");
  EXPECT_EQ(MatchingIds({.tags = {"x", "!y"}}), "1");
  EXPECT_EQ(MatchingIds({.node_meta = {{"rack", "1"}}}), "12");
  EXPECT_EQ(MatchingIds({.service_meta = {{"env", "prod"}}}), "3");
}

}  // namespace
}  // namespace quorate::frontend::consul
