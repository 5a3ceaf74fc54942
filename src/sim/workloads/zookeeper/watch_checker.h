// WatchChecker: the watches of one session, as its client keeps them. Between two answers the client must be told
// exactly the events that they fire between the two zxids, in order: so none is lost, made up, or behind an answer that
// shows its effect. Reports as `zk-watch`.
//
// Owned by SessionChecker. Thread rule: one thread. REQUIRES that a connection begins with setWatches, and that a path
// with a persistent or recursive watch has no other: in ZooKeeper 3.8 the one takes the other's place.
#pragma once

#include <array>
#include <set>
#include <string>
#include <vector>

#include "sim/checkers/checkers.h"
#include "sim/workloads/zookeeper/requests.h"

namespace quorate::sim::zookeeper {

class WatchChecker {
 public:
  explicit WatchChecker(const ZnodeModel& znodes) : znodes_(znodes) {}

  void OnEvent(const Event& event) { received_.push_back(event); }
  // `seen` is the zxid of the answer before.
  Verdict OnAnswer(const Request& request, Revision last_zxid, Revision zxid);
  Verdict OnDisconnected(Revision last_zxid, Revision newest);
  std::string EncodeSetWatches(Revision last_zxid) const;

 private:
  enum Kind { kData, kAbsent, kChildren, kPersistent, kRecursive, kKinds };  // in the order of setWatches2

  // These two end the watches that fire once.
  bool Fire(const Event& event);
  std::vector<Event> FireMissed(Revision last_zxid, Revision zxid);
  Verdict Expect(const std::vector<Event>& expected, Revision last_zxid, Revision zxid);

  const ZnodeModel& znodes_;
  std::array<std::set<std::string>, kKinds> paths_;
  std::vector<Event> received_;  // since the last answer
};

}  // namespace quorate::sim::zookeeper
