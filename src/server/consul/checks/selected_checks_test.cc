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
    bool is_reported;
    std::string checks;
  } steps[] = {{Op(Verb::kSet, Check{"A", "1", "other"}), true, "ab/1 "},  // The first refresh finds all checks.
               {Op(Verb::kSet, Check{"ab", "2", "other"}), false, "ab/1 "},
               {Op(Verb::kSet, Check{"A", "1", "wanted"}), true, "A/1 ab/1 "},
               {Op(Verb::kSet, Check{"A", "1", "wanted", kWarning}), true, "A/1 ab/1 "},
               {Op(Verb::kDelete, Node{"a"}), true, "ab/1 "},
               {Op(Verb::kRaiseIndex, TopicMark{"", 1'000}), true, "ab/1 "},
               {Op(Verb::kSet, Check{"ab", "1", "other"}), true, ""}};

  for (const auto& [change, is_reported, checks] : steps) {
    fixture.Apply({change});
    EXPECT_EQ(selected.Refresh(), is_reported) << checks;
    std::string found;
    for (const Check& check : selected.checks()) found += check.node + "/" + check.id + " ";
    EXPECT_EQ(found, checks);
  }
}

}  // namespace
}  // namespace quorate::server::consul
