// WorkerWatches is the worker thread's side of its clients' watches. WatchFeed is the other side, and talks to the
// group's watch hub.
//
// Runs on the worker thread. Invariants, in addition to those of coord/watch.h:
//  1. No events are delivered to or buffered for a full sink. Events that were already in flight are discarded, and
//     their watch restarts at the first discarded revision. The client misses no event.
//  2. Until the group confirms the restart, all events and progress for that watch are stale and are dropped.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "worker/pending_calls.h"
#include "worker/watch_feed.h"

namespace quorate::worker {

class WorkerWatches final : private WatchFeed::Receiver {
 public:
  WorkerWatches(coord::Backend& group, ThreadBridge& bridge, env::Executor& executor)
      : bridge_(bridge), executor_(executor), feed_(group, bridge, *this) {}

  // These implement the watch methods of coord::Backend.
  coord::WatchHandle Add(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                         std::function<void(Result<Revision>)> created);
  void Cancel(coord::WatchHandle handle);
  void RequestProgress(std::vector<coord::WatchHandle> handles, std::function<void(std::optional<Revision>)> done);
  void Resume();

  WatchFeed& feed() { return feed_; }
  bool idle() const {
    return watches_.empty() && start_calls_.empty() && progress_calls_.empty() && !poll_posted_ && !poll_timer_armed_;
  }

 private:
  struct Sink {
    coord::WatchSink* client_sink = nullptr;
    std::shared_ptr<WatchFeed::Stream> stream;
    std::size_t watches = 0;
  };
  struct Watch {
    coord::WatchRequest request;
    Sink* sink = nullptr;
    bool confirmed = false;  // The group has confirmed the latest start of the watch.
  };

  void OnEvents(coord::WatchHandle handle, Revision revision, std::vector<coord::WatchEvent> events) override;
  void OnCompacted(coord::WatchHandle handle, Revision compact_revision) override;
  Watch* FindConfirmed(coord::WatchHandle handle);
  void StartWatch(coord::WatchHandle handle, coord::RequestContext context,
                  std::function<void(Result<Revision>)> created);
  bool CheckCapacity(Sink& sink);  // If the sink is full, marks its stream as full and returns false.
  void SchedulePoll();

  ThreadBridge& bridge_;
  env::Executor& executor_;
  std::unordered_map<coord::WatchSink*, Sink> sinks_;
  std::unordered_set<Sink*> full_sinks_;
  std::unordered_map<coord::WatchHandle, Watch> watches_;
  coord::WatchHandle last_handle_ = 0;
  bool poll_posted_ = false;
  bool poll_timer_armed_ = false;
  PendingCalls<coord::WatchRequest, Result<Revision>> start_calls_{bridge_};
  PendingCalls<std::vector<coord::WatchHandle>, std::optional<Revision>> progress_calls_{bridge_};
  WatchFeed feed_;
};

}  // namespace quorate::worker
