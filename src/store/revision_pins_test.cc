#include "store/revision_pins.h"

#include <gtest/gtest.h>

#include "store/timeline_testing.h"

namespace quorate::store {
namespace {

TEST(RevisionPinsTest, CompactedRevisionStaysReadableForItsOwnerUntilTheTimeLimit) {
  Harness h;
  h.Put("a", "old");
  const auto owner = std::make_shared<bool>();
  ASSERT_TRUE(h->PinRevision(owner, 2));
  h.Put("a", "new");
  h->Compact(3);
  h.Put("b", "later");
  h.executor().RunFor(10 * kSecond);
  EXPECT_EQ(h->compact_revision(), 3);
  EXPECT_FALSE(h->PinRevision(std::make_shared<bool>(), 2));
  ASSERT_TRUE(h->PinRevision(owner, 2));
  EXPECT_EQ(h->Get("a", 2).value_or(KeyValue()).value.view(), "old");

  h.executor().RunFor(RevisionPins::kDelayMaxNs);
  EXPECT_FALSE(h->PinRevision(owner, 2));
  EXPECT_EQ(h->stats().records_compacted, 1U);
}

TEST(RevisionPinsTest, StalledReadersLoseTheirPinsBeforeAnActiveOne) {
  RevisionPins pins;
  const auto active = std::make_shared<bool>();
  pins.Add(active, 1);
  std::vector<std::shared_ptr<bool>> stalled;
  while (stalled.size() < RevisionPins::kPinsMax) {
    pins.Add(stalled.emplace_back(std::make_shared<bool>()), 2);
    ASSERT_TRUE(pins.Use(active, 1));
  }
  EXPECT_FALSE(pins.Use(stalled.front(), 2));
  EXPECT_TRUE(pins.Use(stalled.back(), 2));
}

}  // namespace
}  // namespace quorate::store
