#include "requests/usage_table.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

namespace quorate::requests {
namespace {

double RequestsBelow(const UsageTable& table, const std::string& prefix) {
  double sum = 0;
  for (const auto& [key, usage] : table.rows()) sum += std::get<2>(key).starts_with(prefix) ? usage.requests : 0;
  return sum;
}

TEST(UsageTableTest, HeavyCallerIsExactAmongManyCallersAndSpaces) {
  UsageTable table;
  UsageTable::Hint hint;
  for (int i = 0; i < 20'000; ++i) {
    ++table.At({"space" + std::to_string(i % 5'000), Protocol::kEtcd, "user" + std::to_string(i)}, &hint).requests;
    if (i % 20 == 0) ++table.At({"a", Protocol::kEtcd, "heavy"}, &hint).requests;
    ASSERT_LE(table.rows().size(), UsageTable::kRowsMax);
  }
  EXPECT_EQ(RequestsBelow(table, "heavy"), 1'000);
  EXPECT_FALSE(table.At({"a", Protocol::kEtcd, "heavy"}).estimated);
  EXPECT_EQ(RequestsBelow(table, ""), 21'000);
}

TEST(UsageTableTest, ScatteredKeysAppearUnderTheirCommonPrefixEvenLateInAScan) {
  UsageTable table(UsageTable::Names::kPrefixes);
  std::mt19937 random(1);
  table.At({"a", Protocol::kEtcd, "/early/"}).requests = 300'000;
  for (int i = 0; i < 30'000; ++i)
    ++table.At({"a", Protocol::kEtcd, PrefixOf("/jobs/" + std::to_string(random()) + "/state")}).requests;
  table.Condense(20);
  EXPECT_EQ(table.rows().size(), 2U);
  EXPECT_EQ(table.At({"a", Protocol::kEtcd, "/jobs/"}).requests, 30'000);
  EXPECT_TRUE(table.At({"a", Protocol::kEtcd, "/jobs/"}).estimated);
}

TEST(UsageTableTest, KeysWithoutFoldersShareTheTextBeforeTheirNumber) {
  EXPECT_EQ(PrefixOf("job-17"), "job-");
  EXPECT_EQ(PrefixOf("/lock-0000000017"), "/lock-");
  EXPECT_EQ(PrefixOf("/a1/b2"), "/a1/");
}

}  // namespace
}  // namespace quorate::requests
