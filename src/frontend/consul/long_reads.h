// LongReads builds expensive responses off the event loop.
//
// A list can hold hundreds of megabytes, and one match of a client's regular expression can take seconds and cannot be
// interrupted. So a handler only collects pointers to records, which are immutable, and leaves filtering and formatting
// to a Renderer. Call::Render first tries the renderer on the loop with a small budget. If the budget runs out, the
// renderer runs again on a background thread, while a pin keeps the collected records alive.
//
// Each queue runs one renderer at a time, which bounds memory. A read that finds its queue busy drops its pointers, and
// runs its handler again when its turn comes. Reads with regular expressions have their own queue, so that they delay
// no other reads.
//
// All methods and callbacks run on the main thread.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <list>
#include <memory>

#include "frontend/consul/group_client.h"
#include "frontend/consul/output.h"

namespace quorate::frontend::consul {

// A Renderer writes a response. It may run twice and on any thread, so it must use only the data that it owns and the
// records that its handler collected, never the Call or the Store. It should return soon after the output is full.
using Renderer = std::function<Status(Output&)>;

class LongReads {
 public:
  using Done = std::function<void(const Status&, Output&)>;

  explicit LongReads(GroupClient& group);
  ~LongReads();

  // Returns true if no read is running or waiting in `queue`.
  bool IsIdle(RenderQueue queue) const;
  // Calls `on_turn` later, after all earlier reads in `queue` have finished. `on_turn` may call Start once.
  void Enqueue(RenderQueue queue, std::function<void()> on_turn);
  // Runs `render` in the background, and then calls `done`. Setting `*cancelled` stops the renderer early.
  // REQUIRES that the queue is idle, or that it is the caller's turn.
  void Start(RenderQueue queue, Renderer render, std::shared_ptr<const std::atomic<bool>> cancelled, Done done);
  // Runs `walk` in slices (coord/tree_reads.h), for a handler that would take too long to collect its pointers. It is
  // still the caller's turn during `done`. REQUIRES that it is the caller's turn in the plain queue.
  void Walk(std::function<void(const Store&)> walk, std::function<void(const Status&)> done);

 private:
  struct QueueState {
    std::list<std::function<void()>> waiting;
    bool running = false;
  };
  struct ReturnPath;

  QueueState& StateOf(RenderQueue queue) { return queues_.at(static_cast<std::size_t>(queue)); }
  void ScheduleNext(RenderQueue queue);

  GroupClient& group_;
  std::array<QueueState, 2> queues_;
  const std::shared_ptr<ReturnPath> return_path_;
};

}  // namespace quorate::frontend::consul
