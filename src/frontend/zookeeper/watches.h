// WatchTable records which connections watch which paths. A Service has two tables, one for data watches and one for
// child watches. They are used on the main thread.
//
// As in ZooKeeper 3.9, a connection can watch one path in several modes at once. Each mode is set and removed on its
// own, but together they count as one watch. A persistent watch is in both tables, and a recursive one is a data watch.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"

namespace quorate::frontend::zookeeper {

using ConnectionId = std::uint64_t;  // Never reused.

// The values are bits, so that a set of modes is a WatchModes.
enum WatchMode : std::uint8_t { kWatchOnce = 1, kWatchPersistent = 2, kWatchRecursive = 4 };
using WatchModes = std::uint8_t;
inline constexpr WatchModes kAllWatchModes = kWatchOnce | kWatchPersistent | kWatchRecursive;

class WatchTable {
 public:
  using ByPath = std::map<std::string, absl::btree_map<ConnectionId, WatchModes>, std::less<>>;
  struct WatcherState {
    absl::btree_set<std::string_view, std::less<>> paths;  // Views of the keys in by_path_.
    std::uint64_t bytes = 0;
  };

  void Add(std::string_view path, ConnectionId watcher, WatchMode mode);
  // Both return whether `watcher` was watching `path` in any of the `modes`.
  bool Contains(std::string_view path, ConnectionId watcher, WatchModes modes) const;
  bool Remove(std::string_view path, ConnectionId watcher, WatchModes modes);
  void RemoveAll(ConnectionId watcher);
  // Appends the connections to notify of an event at `path`, possibly with duplicates, and removes the one-shot watches
  // on `path`. Includes the recursive watches on the ancestors of `path`.
  void Fire(std::string_view path, std::vector<ConnectionId>* notified);

  const ByPath& by_path() const { return by_path_; }
  const WatcherState& WatchesOf(ConnectionId watcher) const;
  std::uint64_t size() const { return size_; }
  std::uint64_t bytes() const { return bytes_; }  // Estimates the memory in use.

 private:
  void SetRecursive(std::string_view path, ConnectionId watcher, bool recursive);

  ByPath by_path_;
  // A second index of the recursive watches, so that an event need not visit the other watches on its ancestors.
  absl::btree_map<std::string_view, absl::btree_set<ConnectionId>> recursive_;  // The keys point into by_path_.
  absl::btree_map<ConnectionId, WatcherState> by_watcher_;
  const WatcherState empty_state_ = {};
  std::uint64_t size_ = 0, bytes_ = 0;
};

struct Watches {
  WatchTable data, children;
};

}  // namespace quorate::frontend::zookeeper
