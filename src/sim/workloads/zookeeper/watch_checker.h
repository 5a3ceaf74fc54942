// WatchChecker tracks the watches of one session as a ZooKeeper client does, and implements the `zk-watch` checker.
// Between two responses, the client must receive exactly the events that its watches fire between the two zxids, in
// order. So no event is lost, invented, or delivered after a response that shows its effect. Not thread-safe.
//
// REQUIRES: Each connection begins with setWatches.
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

  // Checks that the event happened at `zxid`. While watches are being restored, a missed event has the zxid -1.
  Verdict OnEvent(const Event& event, Revision zxid, bool restoring);
  // Checks the events received since the previous response, whose zxid was `last_zxid`, and records any watch that
  // `request` sets.
  Verdict OnAnswer(const Request& request, Revision last_zxid, Revision zxid);
  Verdict OnDisconnected(Revision last_zxid, Revision newest);
  std::string EncodeSetWatches(Revision last_zxid) const;

 private:
  enum Kind { kData, kAbsent, kChildren, kPersistent, kRecursive, kKinds };  // In the wire order of setWatches2.

  // Both methods remove the one-time watches that they fire.
  bool Fire(const Event& event);
  std::vector<Event> FireMissed(Revision last_zxid, Revision zxid);
  Verdict Expect(const std::vector<Event>& expected, Revision last_zxid, Revision zxid);

  const ZnodeModel& znodes_;
  std::array<std::set<std::string>, kKinds> paths_;
  std::vector<Event> received_;  // Events since the last response.
};

}  // namespace quorate::sim::zookeeper
