#include "node/config/compaction_flags.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "base/time_units.h"

// Tests the parsing of the automatic compaction flags.
namespace quorate::server {
namespace {

using host::CompactionPolicy;
using Mode = CompactionPolicy::Mode;

TEST(CompactionPolicyTest, ParsesEtcdFlagValuesAndRejectsInvalidOnes) {
  EXPECT_EQ(*ParseCompactionPolicy("periodic", "0"), CompactionPolicy{});
  EXPECT_EQ(*ParseCompactionPolicy("periodic", "1"), (CompactionPolicy{Mode::kPeriodic, 60 * kMinute}));
  EXPECT_EQ(*ParseCompactionPolicy("periodic", "30m"), (CompactionPolicy{Mode::kPeriodic, 30 * kMinute}));
  EXPECT_EQ(*ParseCompactionPolicy("revision", "1000"), (CompactionPolicy{Mode::kRevision, 1'000}));
  const std::pair<const char*, const char*> invalid[] = {
      {"weekly", "1"}, {"revision", "5m"}, {"periodic", "soon"}, {"periodic", ""}, {"periodic", "-1"}};
  for (const auto& [mode, retention] : invalid) {
    const Status status = ParseCompactionPolicy(mode, retention).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << mode << " " << retention;
    EXPECT_NE(status.message().find("--auto-compaction-"), std::string::npos) << status.message();
  }
}

}  // namespace
}  // namespace quorate::server
