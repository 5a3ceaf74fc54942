#include "frontend/zookeeper/watches.h"

#include <algorithm>

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::uint64_t kWatchBytes = 160;  // besides its path

}  // namespace

void WatchTable::Add(std::string_view path, ConnectionId watcher, WatchMode mode) {
  auto watched = by_path_.lower_bound(path);
  if (watched == by_path_.end() || watched->first != path) watched = by_path_.try_emplace(watched, std::string(path));
  const auto [watch, fresh] = watched->second.try_emplace(watcher, WatchMode::kOnce);
  if (watch->second == WatchMode::kRecursive || mode == WatchMode::kRecursive)
    SetRecursive(watched->first, watcher, mode == WatchMode::kRecursive);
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
  if (watched->second.at(watcher) == WatchMode::kRecursive) SetRecursive(watched->first, watcher, false);
  watched->second.erase(watcher);
  if (watched->second.empty()) by_path_.erase(watched);
  return true;
}

void WatchTable::SetRecursive(std::string_view path, ConnectionId watcher, bool recursive) {
  absl::btree_set<ConnectionId>& watchers = recursive_[path];
  if (recursive) {
    watchers.insert(watcher);
  } else if (watchers.erase(watcher); watchers.empty()) {
    recursive_.erase(path);
  }
}

void WatchTable::RemoveAll(ConnectionId watcher) {
  while (!HeldBy(watcher).paths.empty()) Remove(*HeldBy(watcher).paths.rbegin(), watcher);
}

void WatchTable::Fire(std::string_view path, bool tell_recursive, std::vector<ConnectionId>* told) {
  std::vector<ConnectionId> over;
  if (const auto watched = by_path_.find(path); watched != by_path_.end()) {
    for (const auto& [watcher, mode] : watched->second) {
      if (mode != WatchMode::kRecursive) told->push_back(watcher);
      if (mode == WatchMode::kOnce) over.push_back(watcher);
    }
  }
  // No watched prefix of `rest` is longer than what `rest` shares with the watched path before it. That skips most
  // ancestors of a deep path.
  for (std::string_view rest = path; tell_recursive && !rest.empty();) {
    auto before = recursive_.upper_bound(rest);
    if (before == recursive_.begin()) break;
    const auto& [watched, watchers] = *--before;
    const auto shared = static_cast<std::size_t>(std::ranges::mismatch(rest, watched).in1 - rest.begin());
    const bool covers =
        shared == watched.size() && shared > 0 && (shared == path.size() || path[shared] == '/' || watched == "/");
    if (covers) told->insert(told->end(), watchers.begin(), watchers.end());
    rest = rest.substr(0, shared == watched.size() && shared > 0 ? shared - 1 : shared);
  }
  for (const ConnectionId watcher : over) Remove(path, watcher);
}

const WatchTable::Held& WatchTable::HeldBy(ConnectionId watcher) const {
  const auto held = by_watcher_.find(watcher);
  return held == by_watcher_.end() ? nothing_ : held->second;
}

}  // namespace quorate::frontend::zookeeper
