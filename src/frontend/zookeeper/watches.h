// WatchTable: which connections watch which paths. A member has two: for data and for children.
//
// Owned by Service. Thread rule: the port's thread. As in ZooKeeper 3.8, a connection has at most one watch on a path
// in each, and a new one takes the place of the old whatever their modes are.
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

using ConnectionId = std::uint64_t;  // never used twice

enum class WatchMode : std::uint8_t { kOnce, kPersistent, kRecursive };

class WatchTable {
 public:
  using ByPath = std::map<std::string, absl::btree_map<ConnectionId, WatchMode>, std::less<>>;
  struct WatcherState {
    absl::btree_set<std::string_view, std::less<>> paths;  // keys of ByPath
    std::uint64_t bytes = 0;
  };

  void Add(std::string_view path, ConnectionId watcher, WatchMode mode);
  bool Remove(std::string_view path, ConnectionId watcher);  // false: there was none
  void RemoveAll(ConnectionId watcher);
  // Appends who is to be told of an event at `path`, some perhaps twice, and ends the watches that fire once.
  void Fire(std::string_view path, bool notify_recursive, std::vector<ConnectionId>* notified);

  const ByPath& by_path() const { return by_path_; }
  const WatcherState& WatchesOf(ConnectionId watcher) const;
  std::uint64_t size() const { return size_; }
  std::uint64_t bytes() const { return bytes_; }  // of memory, about

 private:
  void SetRecursive(std::string_view path, ConnectionId watcher, bool recursive);

  ByPath by_path_;
  // The recursive watches once more, so that an event does not visit the other watches of its ancestors.
  absl::btree_map<std::string_view, absl::btree_set<ConnectionId>> recursive_;  // by keys of ByPath
  absl::btree_map<ConnectionId, WatcherState> by_watcher_;
  const WatcherState empty_state_ = {};
  std::uint64_t size_ = 0, bytes_ = 0;
};

struct Watches {
  WatchTable data, children;
};

}  // namespace quorate::frontend::zookeeper
