#include "frontend/zookeeper/watches.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::frontend::zookeeper {
namespace {

using WatcherIds = std::vector<ConnectionId>;

WatcherIds FireSorted(WatchTable& table, std::string_view path) {
  WatcherIds notified;
  table.Fire(path, &notified);
  std::ranges::sort(notified);
  return notified;
}

TEST(ZooKeeperWatchTableTest, RecursiveWatchCoversExactlyItsSubtreeWhicheverOtherPathsAreWatched) {
  // A hyphen sorts before a slash, and a letter after it.
  const std::vector<std::string> paths = {"", "/", "/a", "/a-", "/a/b", "/a/b/c", "/ab", "/b"};
  for (unsigned watched = 0; watched < 1U << paths.size(); ++watched) {
    WatchTable table;
    for (ConnectionId id = 0; id < paths.size(); ++id) {
      if ((watched >> id & 1) != 0) table.Add(paths[id], id, kWatchRecursive);
    }
    for (const std::string path : {"/", "/a", "/a/b/c/d", "/a/c", "/abc", "/b/a"}) {
      WatcherIds expected;
      for (ConnectionId id = 1; id < paths.size(); ++id) {
        const bool covers = paths[id] == "/" || (path + "/").starts_with(paths[id] + "/");
        if ((watched >> id & 1) != 0 && covers) expected.push_back(id);
      }
      ASSERT_EQ(FireSorted(table, path), expected) << path << " " << watched;
    }
  }
}

TEST(ZooKeeperWatchTableTest, EventRemovesOnlyTheOneShotWatchesOfItsPath) {
  WatchTable table;
  table.Add("/b", 4, kWatchOnce);
  for (const ConnectionId id : {1, 2}) table.Add("/a", id, kWatchOnce);
  for (const ConnectionId id : {2, 3}) table.Add("/a", id, kWatchPersistent);
  EXPECT_EQ(FireSorted(table, "/a/child"), WatcherIds());
  EXPECT_EQ(FireSorted(table, "/a"), (WatcherIds{1, 2, 3}));
  EXPECT_EQ(FireSorted(table, "/a"), (WatcherIds{2, 3}));
  EXPECT_FALSE(table.Contains("/a", 2, kWatchOnce));
  EXPECT_TRUE(table.Contains("/b", 4, kWatchOnce));
}

TEST(ZooKeeperWatchTableTest, RemoveAffectsOnlyTheGivenWatcherAndModes) {
  WatchTable table;
  for (const WatchMode mode : {kWatchOnce, kWatchPersistent, kWatchRecursive}) table.Add("/a", 1, mode);
  table.Add("/a", 2, kWatchRecursive);
  EXPECT_FALSE(table.Remove("/b", 1, kAllWatchModes));
  EXPECT_FALSE(table.Remove("/a", 3, kAllWatchModes));
  EXPECT_TRUE(table.Remove("/a", 1, kWatchOnce));
  EXPECT_FALSE(table.Remove("/a", 1, kWatchOnce));
  EXPECT_EQ(FireSorted(table, "/a/b"), (WatcherIds{1, 2}));
  EXPECT_TRUE(table.Remove("/a", 1, kWatchRecursive));
  EXPECT_EQ(FireSorted(table, "/a/b"), WatcherIds{2});
  EXPECT_TRUE(table.Remove("/a", 2, kAllWatchModes));
  EXPECT_FALSE(table.Contains("/a", 2, kAllWatchModes));
  EXPECT_FALSE(table.Remove("/a", 2, kAllWatchModes));
  EXPECT_EQ(FireSorted(table, "/a"), WatcherIds{1});
}

TEST(ZooKeeperWatchTableTest, ModesOfOnePathCountAsOneWatchAndRemovalReleasesItsMemory) {
  WatchTable table;
  table.Add("/a", 1, kWatchOnce);
  const std::uint64_t bytes = table.bytes();
  const auto usage = [&table] {
    return std::vector<std::uint64_t>{table.size(), table.by_path().size(), table.bytes(), table.WatchesOf(1).bytes};
  };
  table.Add("/a", 1, kWatchRecursive);
  table.Add("/a", 2, kWatchOnce);
  table.Add("/ab", 1, kWatchOnce);
  EXPECT_EQ(usage(), (std::vector<std::uint64_t>{3, 2, 3 * bytes + 1, 2 * bytes + 1}));
  table.Remove("/ab", 1, kWatchOnce);
  EXPECT_EQ(usage(), (std::vector<std::uint64_t>{2, 1, 2 * bytes, bytes}));
  table.RemoveAll(1);
  EXPECT_EQ(usage(), (std::vector<std::uint64_t>{1, 1, bytes, 0}));
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
