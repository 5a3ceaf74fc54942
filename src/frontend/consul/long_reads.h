// LongReads builds expensive answers off the event loop.
//
// A list can hold hundreds of megabytes, and one match of a client's regular expression can take seconds and cannot be
// interrupted. So a handler only collects pointers to records, which are immutable, and leaves filtering and formatting
// to a Renderer. Call::Render first tries the renderer on the loop with a small budget. If the budget runs out, the
// renderer runs again on a background thread, while a pin keeps the collected records alive.
//
// Each lane runs one renderer at a time, which bounds memory. A read that finds its lane busy drops its pointers, and
// runs its handler again when its turn comes. Reads with regular expressions have a lane of their own, so that they
// delay no other reads.
//
// Owned by Api. All methods and callbacks run on the group's executor thread.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <list>
#include <memory>

#include "frontend/consul/group_client.h"
#include "frontend/consul/output.h"

namespace quorate::frontend::consul {

// Writes an answer. It may run twice and on any thread, so it must use only what it owns and the records that its
// handler collected: neither the call nor the store. It should return soon after the output is full.
using Renderer = std::function<Status(Output&)>;

class LongReads {
 public:
  using Done = std::function<void(const Status&, Output&)>;

  explicit LongReads(GroupClient& group);
  ~LongReads();

  // Returns true if no read runs in the lane or waits for it.
  bool IsIdle(RenderQueue queue) const;
  // Calls `turn` later, after all earlier reads of the lane have finished. `turn` may call Start once.
  void Enqueue(RenderQueue queue, std::function<void()> on_turn);
  // Runs `render` in the background, and then calls `done`. Setting `*cancelled` stops the renderer early.
  // REQUIRES that the lane is idle, or that it is the caller's turn.
  void Start(RenderQueue queue, Renderer render, std::shared_ptr<const std::atomic<bool>> cancelled, Done done);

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
