// Trips: the questions of one kind that an edge has asked home, until their answers are back.
//
// Used by EdgeBackend. Thread rule: Begin on the edge's thread, Trip::Answer on home's.
// Invariants:
//  1. A trip is made and freed by the edge. Its question and its answer are home's from Begin to Answer; what is to be
//  called with the answer never leaves the edge.
//  2. Trips do not wait for each other. One that is not answered goes with the others, and nobody is called.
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

    // Once; home does not touch the trip afterwards.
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

  // `ask` is called with the trip at home. If it is no larger than a pointer, the trip is all that is allocated.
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
