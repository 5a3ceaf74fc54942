#include "sim/workloads/zookeeper/watch_checker.h"

#include <algorithm>
#include <utility>

namespace quorate::sim::zookeeper {
namespace {

std::string ListEvents(const std::vector<Event>& events) {
  std::string text;
  for (const auto& [type, path] : events) text += " [type " + std::to_string(static_cast<int>(type)) + " " + path + "]";
  return text.empty() ? " nothing" : text;
}

}  // namespace

Verdict WatchChecker::OnAnswer(const Request& request, Revision seen, Revision zxid) {
  if (request.op == Op::kSetWatches2) return Expect(FireMissed(seen, zxid), seen, zxid);
  std::vector<Event> right;
  for (const Event& event : znodes_.EventsIn(seen, zxid)) {
    if (Fire(event)) right.push_back(event);
  }
  if (request.op == Op::kAddWatch) {
    paths_[request.recursive ? kRecursive : kPersistent].insert(request.path);
  } else if (request.watch && znodes_.At(request.path, zxid) != nullptr) {
    paths_[request.op == Op::kGetChildren2 ? kChildren : kData].insert(request.path);
  } else if (request.watch && request.op == Op::kExists) {
    paths_[kAbsent].insert(request.path);
  }
  return Expect(right, seen, zxid);
}

// Nobody knows how far its member had come: what it was told must be the beginning of what was to come.
Verdict WatchChecker::OnDisconnected(Revision seen, Revision newest) {
  std::vector<Event> right;
  for (const Event& event : znodes_.EventsIn(seen, newest)) {
    if (right.size() < received_.size() && Fire(event)) right.push_back(event);
  }
  return Expect(right, seen, newest);
}

std::string WatchChecker::BodyOfSetWatches(Revision seen) const {
  std::string body;
  JuteWriter out(&body);
  out.Long(seen);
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
  for (const std::string& top : paths_[kRecursive]) fired += path == top || path.starts_with(top + "/") ? 1 : 0;
  return fired > 0;
}

// By what happened, where a server goes by Stats. As in ZooKeeper, nobody hears of a znode that came and went, and
// persistent watches hear nothing.
std::vector<Event> WatchChecker::FireMissed(Revision seen, Revision zxid) {
  const std::vector<Event> happened = znodes_.EventsIn(seen, zxid);
  const auto has = [&](EventType type, const std::string& path) {
    return std::ranges::count(happened, Event(type, path)) > 0;
  };
  std::vector<Event> missed;
  for (const auto& [kind, change] : {std::pair(kData, EventType::kDataChanged), std::pair(kAbsent, EventType::kCreated),
                                     std::pair(kChildren, EventType::kChildrenChanged)}) {
    for (const std::string& path : std::exchange(paths_[kind], {})) {
      const bool there = znodes_.At(path, zxid) != nullptr;
      if (there ? has(change, path) || has(EventType::kCreated, path) : kind != kAbsent) {
        missed.emplace_back(there ? change : EventType::kDeleted, path);
      } else {
        paths_[kind].insert(path);
      }
    }
  }
  return missed;
}

Verdict WatchChecker::Expect(const std::vector<Event>& right, Revision seen, Revision zxid) {
  const std::vector<Event> received = std::exchange(received_, {});
  if (received == right) return std::nullopt;
  return Violation{"zk-watch", "from zxid " + std::to_string(seen) + " to " + std::to_string(zxid) + " it was told" +
                                   ListEvents(received) + "; right:" + ListEvents(right)};
}

}  // namespace quorate::sim::zookeeper
