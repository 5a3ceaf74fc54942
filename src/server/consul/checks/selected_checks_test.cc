#include "server/consul/checks/selected_checks.h"

#include <gtest/gtest.h>

#include "frontend/consul/api_testing.h"

namespace quorate::server::consul {
namespace {

TEST(SelectedChecksTest, FollowsTheCatalogAndReportsOnlyChangesOfSelectedChecks) {
  using namespace coord::consul;
  frontend::consul::TestApi fixture;
  fixture.Apply({Op(Verb::kSet, Node{"A"}), Op(Verb::kSet, Node{"ab"}), Op(Verb::kSet, Check{"ab", "1", "wanted"})});
  SelectedChecks selected(fixture.member.machine->consul(), [](const Check& check) { return check.name == "wanted"; });
  const struct {
    Operation change;
    std::set<std::string> nodes;
    std::string checks;
  } steps[] = {{Op(Verb::kSet, Check{"A", "1", "other"}), {"ab"}, "ab/1 "},  // The first refresh finds all checks.
               {Op(Verb::kSet, Check{"ab", "2", "other"}), {}, "ab/1 "},
               {Op(Verb::kSet, Check{"A", "1", "wanted"}), {"a"}, "A/1 ab/1 "},
               {Op(Verb::kSet, Check{"A", "1", "wanted", kWarning}), {"a"}, "A/1 ab/1 "},
               {Op(Verb::kDelete, Node{"a"}), {"a"}, "ab/1 "},
               {Op(Verb::kRaiseIndex, TopicMark{"", 1'000}), {"ab"}, "ab/1 "},
               {Op(Verb::kSet, Check{"ab", "1", "other"}), {"ab"}, ""}};

  for (const auto& [change, nodes, checks] : steps) {
    fixture.Apply({change});
    EXPECT_EQ(selected.Refresh(), nodes) << checks;
    std::string found;
    for (const Check& check : selected.checks()) found += check.node + "/" + check.id + " ";
    EXPECT_EQ(found, checks);
  }
}

}  // namespace
}  // namespace quorate::server::consul
