// WatchProbe: a client that watches one member, at times too slow to take anything. One watch is of the whole keyspace
// and goes on across the member's lives, where the last one ended. The others come and go: of keys and ranges, with and
// without filters and previous values, from now on, from the past and from a revision to come.
//
// Owned by Member. Monitor judges what each watch is given, and when the hub says that one is up to date. Thread rule:
// one thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "coord/machine.h"
#include "coord/watch.h"
#include "sim/checkers/monitor.h"
#include "sim/core/random.h"

namespace quorate::sim {

class WatchProbe final : public coord::WatchSink {
 public:
  WatchProbe(ReplicaId member, SeededRandom random, Monitor& monitor)
      : member_(member), random_(random), monitor_(monitor) {}

  void Attach(coord::Machine& machine);
  void Detach();
  // From time to time: is slow or ready again, ends and begins watches, and takes what is due.
  void Turn();
  void Pump();
  // What all its watches together take between two turns, in events: at most so many, from now on.
  void set_appetite(std::uint64_t events_max) { appetite_.most = events_max; }
  // From now on it takes everything, and its watches stay.
  void BeReady() { always_ready_ = true; }
  // At the end: every watch has been given all that there is.
  void CheckUpToDate();

  void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override;
  void OnCompacted(std::int64_t id, Revision compact_revision) override;
  bool CanTake() const override { return always_ready_ || (ready_ && (appetite_.most == 0 || appetite_.left > 0)); }

 private:
  struct Open {
    coord::WatchHandle handle = 0;
    coord::WatchRequest request;
    Revision next = 0;  // the first revision that it has not been given
  };

  struct Appetite {
    std::uint64_t most = 0;  // 0: no bound
    std::uint64_t left = 0;
  };

  void Add(coord::WatchRequest request, Revision next);
  void WatchEverything();
  coord::WatchRequest DrawWatch();
  void EndOrBegin();
  // A watch that is up to date has nothing more to come.
  void OnProgress(Open& watch);
  void Wrong(const Open& watch, const std::string& what);

  const ReplicaId member_;
  SeededRandom random_;
  Monitor& monitor_;
  coord::Machine* machine_ = nullptr;
  std::map<std::int64_t, Open> watches_;
  std::int64_t last_id_ = 0;
  std::int64_t whole_ = 0;   // the watch of everything; 0: it has to be asked for anew
  Revision whole_next_ = 2;  // where its next life begins; the first revision that has events
  Appetite appetite_;
  bool ready_ = true;
  bool always_ready_ = false;
};

}  // namespace quorate::sim
