#include "frontend/zookeeper/watches.h"

#include <algorithm>

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::uint64_t kWatchOverheadBytes = 160;  // Counted in addition to the path.

}  // namespace

void WatchTable::Add(std::string_view path, ConnectionId watcher, WatchMode mode) {
  auto watched = by_path_.lower_bound(path);
  if (watched == by_path_.end() || watched->first != path) watched = by_path_.try_emplace(watched, std::string(path));
  const auto [watch, inserted] = watched->second.try_emplace(watcher, 0);
  watch->second |= mode;
  if (mode == kWatchRecursive) SetRecursive(watched->first, watcher, true);
  if (!inserted) return;
  WatcherState& state = by_watcher_[watcher];
  state.paths.insert(watched->first);
  state.bytes += kWatchOverheadBytes + path.size();
  bytes_ += kWatchOverheadBytes + path.size();
  ++size_;
}

bool WatchTable::Contains(std::string_view path, ConnectionId watcher, WatchModes modes) const {
  const auto watched = by_path_.find(path);
  if (watched == by_path_.end()) return false;
  const auto watch = watched->second.find(watcher);
  return watch != watched->second.end() && (watch->second & modes) != 0;
}

bool WatchTable::Remove(std::string_view path, ConnectionId watcher, WatchModes modes) {
  const auto watched = by_path_.find(path);
  if (watched == by_path_.end()) return false;
  const auto watch = watched->second.find(watcher);
  if (watch == watched->second.end() || (watch->second & modes) == 0) return false;
  if ((watch->second & modes & kWatchRecursive) != 0) SetRecursive(watched->first, watcher, false);
  watch->second &= ~modes & kAllWatchModes;
  if (watch->second != 0) return true;
  const auto state = by_watcher_.find(watcher);
  state->second.paths.erase(path);
  state->second.bytes -= kWatchOverheadBytes + path.size();
  bytes_ -= kWatchOverheadBytes + path.size();
  --size_;
  if (state->second.paths.empty()) by_watcher_.erase(state);
  watched->second.erase(watch);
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
  while (!WatchesOf(watcher).paths.empty()) Remove(*WatchesOf(watcher).paths.rbegin(), watcher, kAllWatchModes);
}

void WatchTable::Fire(std::string_view path, std::vector<ConnectionId>* notified) {
  std::vector<ConnectionId> one_shot_watchers;
  if (const auto watched = by_path_.find(path); watched != by_path_.end()) {
    for (const auto& [watcher, modes] : watched->second) {
      if (modes != kWatchRecursive) notified->push_back(watcher);
      if ((modes & kWatchOnce) != 0) one_shot_watchers.push_back(watcher);
    }
  }
  // No watched prefix of `rest` can be longer than the common prefix of `rest` and the watched path that sorts just
  // before it. This skips most ancestors of a deep path.
  for (std::string_view rest = path; !rest.empty();) {
    auto before = recursive_.upper_bound(rest);
    if (before == recursive_.begin()) break;
    const auto& [watched, watchers] = *--before;
    const auto common_length = static_cast<std::size_t>(std::ranges::mismatch(rest, watched).in1 - rest.begin());
    const bool covers = common_length == watched.size() && common_length > 0 &&
                        (common_length == path.size() || path[common_length] == '/' || watched == "/");
    if (covers) notified->insert(notified->end(), watchers.begin(), watchers.end());
    rest = rest.substr(0, common_length == watched.size() && common_length > 0 ? common_length - 1 : common_length);
  }
  for (const ConnectionId watcher : one_shot_watchers) Remove(path, watcher, kWatchOnce);
}

const WatchTable::WatcherState& WatchTable::WatchesOf(ConnectionId watcher) const {
  const auto state = by_watcher_.find(watcher);
  return state == by_watcher_.end() ? empty_state_ : state->second;
}

}  // namespace quorate::frontend::zookeeper
