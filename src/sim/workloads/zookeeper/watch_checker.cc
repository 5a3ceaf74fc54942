#include "sim/workloads/zookeeper/watch_checker.h"

#include <algorithm>
#include <utility>

namespace quorate::sim::zookeeper {
namespace {

std::string FormatEvents(const std::vector<Event>& events) {
  std::string text;
  for (const auto& [type, path] : events) text += " [type " + std::to_string(static_cast<int>(type)) + " " + path + "]";
  return text.empty() ? " nothing" : text;
}

}  // namespace

Verdict WatchChecker::OnEvent(const Event& event, Revision zxid, bool restoring) {
  received_.push_back(event);
  if ((restoring && zxid == -1) || std::ranges::count(znodes_.EventsIn(zxid - 1, zxid), event) > 0) return std::nullopt;
  return Violation{"zk-watch", "it received" + FormatEvents({event}) + " with zxid " + std::to_string(zxid)};
}

Verdict WatchChecker::OnAnswer(const Request& request, Revision last_zxid, Revision zxid) {
  if (request.op == Op::kSetWatches2) return Expect(FireMissed(last_zxid, zxid), last_zxid, zxid);
  std::vector<Event> expected;
  for (const Event& event : znodes_.EventsIn(last_zxid, zxid)) {
    if (Fire(event)) expected.push_back(event);
  }
  if (request.op == Op::kAddWatch) {
    paths_[request.recursive ? kRecursive : kPersistent].insert(request.path);
  } else if (request.watch && znodes_.At(request.path, zxid) != nullptr) {
    paths_[request.op == Op::kGetChildren2 ? kChildren : kData].insert(request.path);
  } else if (request.watch && request.op == Op::kExists) {
    paths_[kAbsent].insert(request.path);
  }
  return Expect(expected, last_zxid, zxid);
}

// It is unknown how far the member had got, so the received events need only be a prefix of the expected ones.
Verdict WatchChecker::OnDisconnected(Revision last_zxid, Revision newest) {
  std::vector<Event> expected;
  for (const Event& event : znodes_.EventsIn(last_zxid, newest)) {
    if (expected.size() < received_.size() && Fire(event)) expected.push_back(event);
  }
  return Expect(expected, last_zxid, newest);
}

std::string WatchChecker::EncodeSetWatches(Revision last_zxid) const {
  std::string body;
  JuteWriter out(&body);
  out.Long(last_zxid);
  for (const std::set<std::string>& paths : paths_) {
    out.Count(paths.size());
    for (const std::string& path : paths) out.Buffer(path);
  }
  return body;
}

bool WatchChecker::Fire(const Event& event) {
  const auto& [type, path] = event;
  std::size_t fired = paths_[kPersistent].count(path);
  if (type == EventType::kChildrenChanged || type == EventType::kDeleted) fired += paths_[kChildren].erase(path);
  if (type == EventType::kChildrenChanged) return fired > 0;
  fired += paths_[kData].erase(path) + paths_[kAbsent].erase(path);
  for (const std::string& root : paths_[kRecursive]) fired += path == root || path.starts_with(root + "/") ? 1 : 0;
  return fired > 0;
}

// Derives the missed events from the history, whereas a server derives them from Stats. As in ZooKeeper, a znode that
// was created and deleted again fires no event, and persistent watches get no missed events.
std::vector<Event> WatchChecker::FireMissed(Revision last_zxid, Revision zxid) {
  const std::vector<Event> happened = znodes_.EventsIn(last_zxid, zxid);
  const auto has = [&](EventType type, const std::string& path) {
    return std::ranges::count(happened, Event(type, path)) > 0;
  };
  std::vector<Event> missed;
  for (const auto& [kind, change] : {std::pair(kData, EventType::kDataChanged), std::pair(kAbsent, EventType::kCreated),
                                     std::pair(kChildren, EventType::kChildrenChanged)}) {
    for (const std::string& path : std::exchange(paths_[kind], {})) {
      const bool exists = znodes_.At(path, zxid) != nullptr;
      if (exists ? has(change, path) || has(EventType::kCreated, path) : kind != kAbsent) {
        missed.emplace_back(exists ? change : EventType::kDeleted, path);
      } else {
        paths_[kind].insert(path);
      }
    }
  }
  return missed;
}

Verdict WatchChecker::Expect(const std::vector<Event>& expected, Revision last_zxid, Revision zxid) {
  const std::vector<Event> received = std::exchange(received_, {});
  if (received == expected) return std::nullopt;
  return Violation{"zk-watch", "from zxid " + std::to_string(last_zxid) + " to " + std::to_string(zxid) +
                                   " it received" + FormatEvents(received) + "; expected:" + FormatEvents(expected)};
}

}  // namespace quorate::sim::zookeeper
