// Tests RangeCounter through a keyspace, against counts taken by reading every key.
#include <gtest/gtest.h>

#include <random>
#include <string>

#include "store/timeline.h"
#include "store/timeline_testing.h"

namespace quorate::store {
namespace {

const std::string kNoEnd(1, '\0');

std::string NumberedKey(std::uint64_t number) {
  return "k" + std::to_string(100'000 + number);
}

// Counts chunk by chunk, as a long range is counted. Adds the number of chunks to `chunks`.
std::int64_t CountInChunks(Harness& store, std::string key, const std::string& end, Revision at, std::size_t work,
                           int* chunks) {
  std::int64_t count = 0;
  for (;;) {
    ++*chunks;
    const std::string stop = store->FindCountChunkEnd(key, end, at, work);
    count += store->Range(key, stop.empty() ? end : stop, {.revision = at, .count_only = true}).count;
    if (stop.empty()) return count;
    key = stop;
  }
}

void ChangeRandomKeys(Harness& store, std::mt19937_64& random, bool shrinking) {
  store.timeline().Begin();
  for (std::uint64_t i = random() % 8; i > 0; --i) {
    const std::uint64_t number = random() % 120;
    // The smallest keys matter, because an end of "" or "\0" has a special meaning.
    const std::string key = number < 4 ? std::string(number, '\0') : NumberedKey(number);
    if (random() % 8 < (shrinking ? 7U : 2U)) {
      store->Delete(key);
    } else {
      store->Put(key, Value("v"), 0);
    }
    ASSERT_EQ(store->Range("", kNoEnd, {.count_only = true}).count, std::ssize(store.Keys("", kNoEnd)));
  }
  store.Commit();
}

TEST(RangeCounterTest, CountsAreExactAtEveryRevisionAcrossCompactionsAndRestarts) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    std::mt19937_64 random(seed);
    Harness store({}, {.rows = {.segment_keys = 3 + seed}, .progress = {}});
    for (int step = 0; step < 400; ++step) {
      ChangeRandomKeys(store, random, step / 100 % 2 == 1);
      const Revision oldest = std::max<Revision>(store->compact_revision(), 1);
      const auto readable = static_cast<std::uint64_t>(store->revision() - oldest + 1);
      const Revision at = oldest + static_cast<Revision>(random() % readable);
      for (int read = 0; read < 3; ++read) {
        const std::string key = read == 0 ? "" : NumberedKey(random() % 120);
        const std::string end = random() % 2 == 0 ? kNoEnd : NumberedKey(random() % 120);
        const std::int64_t expected = std::ssize(store->Range(key, end, {.revision = at}).kvs);
        int chunks = 0;
        ASSERT_EQ(CountInChunks(store, key, end, at, 1 + random() % 20, &chunks), expected) << seed << " " << step;
        ASSERT_EQ(store->Range(key, end, {.revision = at, .limit = 2}).count, expected) << seed << " " << step;
      }
      if (step % 10 == 9 && at > store->compact_revision()) store.Compact(at);
      if (step % 150 == 149) store.Reopen();
    }
  }
}

TEST(RangeCounterTest, ConcurrentListsAtOldRevisionsVisitTheKeysOnlyOnce) {
  constexpr std::uint64_t kKeys = 2'000;
  constexpr std::size_t kWork = 100;
  Harness store({}, {.rows = {.segment_keys = 100}, .progress = {}});
  const auto put_every = [&](std::uint64_t step, const std::string& suffix) {
    store.timeline().Begin();
    for (std::uint64_t i = 0; i < kKeys; i += step) store->Put(NumberedKey(i) + suffix, Value("v"), 0);
    store.Commit();
    return store->revision();
  };
  const auto chunks_to_count = [&](Revision at, std::int64_t expected) {
    int chunks = 0;
    EXPECT_EQ(CountInChunks(store, "k", "l", at, kWork, &chunks), expected);
    return chunks;
  };
  const Revision first = put_every(1, "");
  put_every(1, "");
  EXPECT_EQ(chunks_to_count(first, 2'000), 1) << "updates do not change a count";
  const Revision second = put_every(20, "a");
  put_every(20, "b");
  EXPECT_GT(chunks_to_count(first, 2'000), 10);
  EXPECT_GT(chunks_to_count(second, 2'100), 10);
  put_every(20, "c");
  EXPECT_EQ(chunks_to_count(first, 2'000), 1);
  EXPECT_EQ(chunks_to_count(second, 2'100), 1);
  EXPECT_EQ(chunks_to_count(0, 2'300), 1);
}

}  // namespace
}  // namespace quorate::store
