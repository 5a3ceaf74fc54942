#include "frontend/zookeeper/watches.h"

#include "coord/znode/paths.h"

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::uint64_t kWatchBytes = 160;  // besides its path

}  // namespace

void WatchTable::Add(std::string_view path, ConnectionId watcher, WatchMode mode) {
  auto watched = by_path_.lower_bound(path);
  if (watched == by_path_.end() || watched->first != path) watched = by_path_.try_emplace(watched, std::string(path));
  const auto [watch, fresh] = watched->second.try_emplace(watcher, WatchMode::kOnce);
  if (watch->second == WatchMode::kRecursive) --recursive_;
  if (mode == WatchMode::kRecursive) ++recursive_;
  watch->second = mode;
  if (!fresh) return;
  Held& held = by_watcher_[watcher];
  held.paths.insert(watched->first);
  held.bytes += kWatchBytes + path.size();
  bytes_ += kWatchBytes + path.size();
  ++size_;
}

bool WatchTable::Remove(std::string_view path, ConnectionId watcher) {
  const auto held = by_watcher_.find(watcher);
  if (held == by_watcher_.end() || held->second.paths.erase(path) == 0) return false;
  held->second.bytes -= kWatchBytes + path.size();
  bytes_ -= kWatchBytes + path.size();
  --size_;
  if (held->second.paths.empty()) by_watcher_.erase(held);
  const auto watched = by_path_.find(path);
  if (watched->second.at(watcher) == WatchMode::kRecursive) --recursive_;
  watched->second.erase(watcher);
  if (watched->second.empty()) by_path_.erase(watched);
  return true;
}

void WatchTable::RemoveAll(ConnectionId watcher) {
  while (!HeldBy(watcher).paths.empty()) Remove(*HeldBy(watcher).paths.rbegin(), watcher);
}

void WatchTable::Fire(std::string_view path, bool tell_recursive, std::vector<ConnectionId>* told) {
  std::vector<ConnectionId> over;
  for (std::string_view at = path;; at = coord::ParentOf(at)) {
    if (const auto watched = by_path_.find(at); watched != by_path_.end()) {
      for (const auto& [watcher, mode] : watched->second) {
        if (mode == WatchMode::kRecursive ? !tell_recursive : at.size() != path.size()) continue;
        told->push_back(watcher);
        if (mode == WatchMode::kOnce) over.push_back(watcher);
      }
    }
    if (recursive_ == 0 || !tell_recursive || at == "/") break;
  }
  for (const ConnectionId watcher : over) Remove(path, watcher);
}

const WatchTable::Held& WatchTable::HeldBy(ConnectionId watcher) const {
  const auto held = by_watcher_.find(watcher);
  return held == by_watcher_.end() ? nothing_ : held->second;
}

}  // namespace quorate::frontend::zookeeper
