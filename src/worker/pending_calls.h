// PendingCalls tracks the calls of one type that a worker thread has sent to a group, until their replies return.
//
// Start runs on the worker thread, and Call::Reply on the group's executor.
//
// Invariants:
//  1. The worker allocates and frees each Call. The group owns the request and the reply from Start until Reply. The
//     callback never leaves the worker thread.
//  2. Calls complete independently of each other. An unanswered call is destroyed with this object, and its callback
//     does not run.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <utility>

#include "worker/thread_bridge.h"

namespace quorate::worker {

template <class Request, class Value>
class PendingCalls {
 public:
  class Call {
   public:
    Call(PendingCalls& owner, Request&& input, std::function<void(Value)>&& done)
        : request(std::move(input)), owner_(owner), done_(std::move(done)) {}

    // Call this once. The group must not access the Call afterwards.
    void Reply(Value&& value) {
      reply_.emplace(std::move(value));
      owner_.bridge_.PostToWorker([this] {
        done_(*std::move(reply_));
        owner_.calls_.erase(position_);
      });
    }
    auto ReplyCallback() {
      return [this](Value value) { Reply(std::move(value)); };
    }

    Request request;

   private:
    friend PendingCalls;
    PendingCalls& owner_;
    const std::function<void(Value)> done_;
    std::optional<Value> reply_;
    typename std::list<Call>::iterator position_;
  };

  explicit PendingCalls(ThreadBridge& bridge) : bridge_(bridge) {}

  // Runs `handler` with the Call on the group's executor. If `handler` is no larger than a pointer, the Call is the
  // only allocation.
  template <class Handler>
  void Start(Request&& request, std::function<void(Value)>&& done, Handler handler) {
    Call& call = calls_.emplace_front(*this, std::move(request), std::move(done));
    call.position_ = calls_.begin();
    bridge_.PostToMain([&call, handler = std::move(handler)] { handler(call); }, std::as_bytes(std::span(&call, 1)));
  }
  bool empty() const { return calls_.empty(); }

 private:
  ThreadBridge& bridge_;
  std::list<Call> calls_;
};

}  // namespace quorate::worker
