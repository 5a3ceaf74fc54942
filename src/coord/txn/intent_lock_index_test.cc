// Compares IntentLockIndex with a pairwise comparison of random locks.
#include "coord/txn/intent_lock_index.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <algorithm>
#include <string>
#include <vector>

namespace quorate::coord::cross_space {
namespace {

IntentLocks RandomLocks() {
  const auto key = [] {
    return std::string(1, *rc::gen::inRange('a', 'k')) + std::string(*rc::gen::inRange(0, 2), '\0');
  };
  IntentLocks locks(*rc::gen::inRange(0, 6));
  for (IntentLock& lock : locks) {
    const int shape = *rc::gen::inRange(0, 10);
    lock = {shape == 0 ? IntentLock::Target::kLock : IntentLock::Target::kKeys, *rc::gen::inRange(0, 3) == 0, key(),
            shape < 5   ? ""
            : shape < 9 ? key()
                        : std::string(1, '\0')};
  }
  return locks;
}

TEST(IntentLockIndexTest, FindConflictsMatchesPairwiseComparison) {
  const auto property = [] {
    std::vector<IntentLocks> owners{RandomLocks(), RandomLocks(), RandomLocks(), RandomLocks()};
    IntentLockIndex index;
    for (std::uint64_t owner = 0; owner < owners.size(); ++owner) index.Add({.number = owner}, owners[owner]);
    index.Remove({.number = 0}, owners[0]);
    for (int round = 0; round < 10; ++round) {
      const IntentLocks requested = RandomLocks();
      const auto conflicts = [&requested](const IntentLock& held) {
        return std::ranges::any_of(requested, [&held](const IntentLock& lock) {
          return lock.target == held.target && (lock.exclusive || held.exclusive) &&
                 Overlap(lock.key, lock.end, held.key, held.end);
        });
      };
      std::vector<AttemptId> expected;
      for (std::uint64_t owner = 1; owner < owners.size(); ++owner) {
        if (std::ranges::any_of(owners[owner], conflicts)) expected.push_back({.number = owner});
      }
      RC_ASSERT(index.FindConflicts(requested) == expected);
    }
  };
  EXPECT_TRUE(rc::check([&] { *rc::gen::resize(rc::kNominalSize, rc::gen::exec([&] { return property(), true; })); }));
}

}  // namespace
}  // namespace quorate::coord::cross_space
