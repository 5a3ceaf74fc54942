// WatchTable records which connections watch which paths. A Service has two tables, one for data watches and one for
// child watches. They are used on the main thread.
//
// As in ZooKeeper 3.8, a connection has at most one watch per path in each table. A new watch replaces the old one,
// regardless of their modes.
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

enum class WatchMode : std::uint8_t { kOnce, kPersistent, kRecursive };

class WatchTable {
 public:
  using ByPath = std::map<std::string, absl::btree_map<ConnectionId, WatchMode>, std::less<>>;
  struct WatcherState {
    absl::btree_set<std::string_view, std::less<>> paths;  // Views of the keys in by_path_.
    std::uint64_t bytes = 0;
  };

  void Add(std::string_view path, ConnectionId watcher, WatchMode mode);
  bool Remove(std::string_view path, ConnectionId watcher);  // Returns false if there was no such watch.
  void RemoveAll(ConnectionId watcher);
  // Appends the connections to notify of an event at `path`, possibly with duplicates, and removes the one-shot watches
  // on `path`. Includes the recursive watches on `path` and its ancestors only if `notify_recursive` is set.
  void Fire(std::string_view path, bool notify_recursive, std::vector<ConnectionId>* notified);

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
