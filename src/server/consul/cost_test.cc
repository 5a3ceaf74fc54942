// Checks that the cost of DNS lookups and alias checks grows linearly, by running them at sizes N and 10N.
#include "base/testing/cost.h"

#include "frontend/consul/api_testing.h"
#include "frontend/dns/directory_testing.h"
#include "frontend/dns/responder.h"
#include "frontend/dns/zone.h"
#include "server/consul/checks/alias.h"
#include "server/consul/dns/catalog_directory.h"

namespace quorate::server::consul {
namespace {

namespace state = coord::consul;
using frontend::consul::TestApi;

// The node "big" has n pairs of metadata, n checks and n instances of "web".
void AddBigNode(std::size_t n, TestApi* fixture) {
  using state::Verb;
  const state::Pairs meta = frontend::consul::NumberedPairs(n);
  state::Operations operations{
      Op(Verb::kSet, state::Node{.name = "big", .address = "192.0.2.7", .meta = meta}),
      Op(Verb::kSet, state::PreparedQuery{.id = "id", .name = "q", .service = "web", .node_meta = meta})};
  for (const std::string& id : frontend::consul::Numbered(n, "#")) {
    operations.push_back(Op(Verb::kSet, state::Service{"big", id, "web", {"tag"}}));
    operations.push_back(Op(Verb::kSet, state::Check{"big", id, id, state::kWarning}));
  }
  ASSERT_TRUE(fixture->Apply(operations).failures.empty());
}

TEST(ConsulDnsCostTest, LookupCostIsLinearInCatalogSize) {
  using frontend::dns::Type;
  for (const auto& [name, type] : {std::pair("tag.web.service.consul", Type::kSrv),
                                   {"web.service.consul", Type::kTxt},
                                   {"q.query.consul", Type::kA},
                                   {"big.node.consul", Type::kAny},
                                   {"7.2.0.192.in-addr.arpa", Type::kPtr}}) {
    EXPECT_TRUE(CostGrowsLinearly(50, [name = name, type = type](std::size_t n) {
      TestApi fixture;
      AddBigNode(n, &fixture);
      CatalogDirectory directory(fixture.member.machine->consul(), fixture.api.acl_resolver(),
                                 {"dc1", "n1", TestApi::kMaster, false, fixture.backend});
      directory.generation();
      return MeasureCost([&] {
        const auto records = frontend::dns::LookUp(*frontend::dns::EncodeName(name), type, {}, directory);
        EXPECT_GE(records.answers.size(), type == Type::kTxt ? n : 1);
      });
    })) << name;
  }
}

// With n lookups in a catalog of size n, the total is linear only if a lookup does not depend on the catalog's size.
TEST(ConsulDnsCostTest, LookupAfterAnUnrelatedChangeDoesNotDependOnCatalogSize) {
  using frontend::dns::Type;
  for (const auto& [name, type] : {std::pair("7.2.0.192.in-addr.arpa", Type::kPtr),
                                   {"8.2.0.192.in-addr.arpa", Type::kPtr},
                                   {"web.service.consul", Type::kA},
                                   {"q.query.consul", Type::kA}}) {
    EXPECT_TRUE(CostGrowsLinearly(50, [name = name, type = type](std::size_t n) {
      TestApi fixture;
      AddBigNode(n, &fixture);
      CatalogDirectory directory(fixture.member.machine->consul(), fixture.api.acl_resolver(),
                                 {"dc1", "n1", TestApi::kMaster, false, fixture.backend});
      const frontend::dns::Settings settings;
      frontend::dns::Responder responder(settings, directory, /*seed=*/1);
      std::string response;
      return MeasureCost([&] {
        for (std::size_t i = 0; i < n; ++i) {
          const state::Operations changes{
              Op(state::Verb::kSet, state::Node{"other"}),
              Op(state::Verb::kSet, state::Service{"other", "db", "db", {std::to_string(i)}, "192.0.2.8"}),
              Op(state::Verb::kSet, state::Check{"other", "c", "c", i % 2 == 0 ? state::kPassing : state::kCritical})};
          EXPECT_TRUE(fixture.Apply(changes).failures.empty());
          responder.AnswerOnStream(frontend::dns::MakeQuery(name, type), {}, &response);
          EXPECT_EQ(frontend::dns::Read16(response.substr(6)), 1);
        }
      });
    })) << name;
  }
}

TEST(ConsulAliasCostTest, EvaluationCostIsLinearInAliasesPlusChecks) {
  EXPECT_TRUE(CostGrowsLinearly(50, [](std::size_t n) {
    TestApi fixture;
    AddBigNode(n, &fixture);
    const std::string last = std::ranges::max(frontend::consul::Numbered(n, "#"));
    const state::Check alias{.node = "n1", .id = "alias", .definition = {.alias_node = "big"}};
    return MeasureCost([&] {
      AliasEvaluator aliases(fixture.store(), false);
      for (std::size_t i = 0; i < n; ++i)
        EXPECT_EQ(aliases.Evaluate(alias), (CheckResult{state::kWarning, "Aliased check \"" + last + "\" failing: "}));
    });
  }));
}

}  // namespace
}  // namespace quorate::server::consul
