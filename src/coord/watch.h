// WatchHub: this member's watches, fed by the applied stream, caught up from the store's history.
//
// Made by Machine, and there as long as it, also when a snapshot takes the state's place; used by frontends. Local to a
// member, not replicated. Thread rule: the group's executor thread. A sink is called from Pump only, never from inside
// Add, Cancel or Apply.
//
// Invariants, per watch: events come in revision order, each once, all of a revision in one OnEvents call; none is
// older than start_revision. Who tells a client how far its watch is asks Synced first, or that would overtake events.
// A watch that falls behind (its sink says it is full) keeps a position, not a backlog, and is read forward from
// history later.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "store/key_value.h"

namespace quorate::coord {

struct WatchRequest {
  std::string key;
  std::string end;              // as RangeRequest::end
  Revision start_revision = 0;  // 0 = after the current one; may lie in the future
  bool prev_kv = false;
  bool no_put = false;
  bool no_delete = false;
  std::int64_t id = 0;  // the sink's own name for the watch: what it is called with
};

struct WatchEvent {
  store::Event event;
  std::optional<store::KeyValue> prev_kv;  // with WatchRequest::prev_kv, when there was one and it is not compacted
};

using WatchHandle = std::uint64_t;  // of one hub, never used again there, never 0

class WatchSink {
 public:
  virtual ~WatchSink() = default;
  // `revision` is the newest the events cover. One call may carry several revisions, whole ones only.
  virtual void OnEvents(std::int64_t id, Revision revision, std::vector<WatchEvent> events) = 0;
  // The watch is gone, because what it would have to read next was compacted, or does not fit into memory. A new watch
  // can start at `compact_revision`.
  virtual void OnCompacted(std::int64_t id, Revision compact_revision) = 0;
  // False while the connection has more queued than its cap: the hub then skips this sink's watches until it is true
  // again.
  virtual bool CanTake() const = 0;
};

// How much the hub takes on at once.
struct WatchLimits {
  std::size_t queue_events = 16'384;       // applied events that wait for Pump; over it, watches read them from history
  std::size_t pump_events = 1'024;         // dispatched, and read from history, per Pump
  std::size_t deliveries = 1 << 20;        // the same, times the watches that get each of them
  std::size_t pump_cost = 4'096;           // of deliveries per Pump, in events: about two milliseconds
  std::size_t delivery_cost = 16;          // of reaching a watch at all
  std::size_t group = 512;                 // watches that share one reading of history
  std::size_t chunk_bytes = 4 << 20;       // of history or previous values, read from the disk at once
  std::size_t collected_bytes = 32 << 20;  // Several watches together collect no more of a large revision.
};

struct WatchStats {
  std::uint64_t events_sent = 0;
  std::uint64_t events_pending = 0;  // Applied, and not yet dispatched.
  std::uint64_t slow_watches = 0;    // They read from history, or wait for their client.
};

class WatchHub {
 public:
  virtual ~WatchHub() = default;
  // `sink` outlives the watch. A start below the compact revision is told by OnCompacted, from Pump.
  virtual WatchHandle Add(WatchRequest request, WatchSink* sink) = 0;
  // Returns false if the watches of this space may take no more memory. Add does not ask.
  virtual bool ReserveMemoryFor(const WatchRequest& request) = 0;
  virtual void Cancel(WatchHandle watch) = 0;  // unknown ones are ignored
  // Whether the watch has delivered everything up to the store's current revision (for progress replies). A watch that
  // starts in the future counts as not synced.
  virtual bool Synced(WatchHandle watch) const = 0;
  // Delivers what is due, in bounded work; true if there is more to do right away. The owner calls it after applying.
  // It does not ask the sinks that were full, so these cost the writers nothing.
  virtual bool Deliver() = 0;
  // Like Deliver, but first resumes the watches whose sinks can take events again.
  virtual bool Pump() = 0;
  virtual std::size_t size() const = 0;
  // `wake` is called when something that Pump waited for has been read from the disk: then Pump again. From the
  // executor, never from inside a call.
  virtual void SetWake(std::function<void()> wake) = 0;
};

}  // namespace quorate::coord
