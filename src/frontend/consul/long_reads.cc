#include "frontend/consul/long_reads.h"

#include <mutex>
#include <utility>

#include "coord/consul/store.h"
#include "coord/tree_reads.h"

namespace quorate::frontend::consul {

// A renderer can outlive the API and its executor. `owner` is null once LongReads has been destroyed.
struct LongReads::ReturnPath {
  std::mutex mutex;
  LongReads* owner = nullptr;
};

LongReads::LongReads(GroupClient& group) : group_(group), return_path_(std::make_shared<ReturnPath>()) {
  return_path_->owner = this;
}

LongReads::~LongReads() {
  const std::lock_guard lock(return_path_->mutex);
  return_path_->owner = nullptr;
}

bool LongReads::IsIdle(RenderQueue queue) const {
  const QueueState& state = queues_.at(static_cast<std::size_t>(queue));
  return !state.running && state.waiting.empty();
}

void LongReads::Enqueue(RenderQueue queue, std::function<void()> on_turn) {
  const bool idle = IsIdle(queue);
  StateOf(queue).waiting.push_back(std::move(on_turn));
  if (idle) ScheduleNext(queue);
}

void LongReads::ScheduleNext(RenderQueue queue) {
  group_.After(0, [this, queue] {
    QueueState& state = StateOf(queue);
    if (state.running || state.waiting.empty()) return;
    const std::function<void()> on_turn = std::move(state.waiting.front());
    state.waiting.pop_front();
    on_turn();
    if (!state.running) ScheduleNext(queue);
  });
}

void LongReads::Start(RenderQueue queue, Renderer render, std::shared_ptr<const std::atomic<bool>> cancelled,
                      Done done) {
  StateOf(queue).running = true;
  group_.run_in_background(queue, [queue, path = return_path_, pin = group_.store().Pin(), render = std::move(render),
                                   cancelled = std::move(cancelled), done = std::move(done)]() mutable {
    auto out = std::make_shared<Output>(cancelled.get());
    Status status = render(*out);
    const std::lock_guard lock(path->mutex);
    if (path->owner == nullptr) return;
    path->owner->group_.executor.Post(
        [queue, path, pin = std::move(pin), cancelled, out, status, done = std::move(done)] {
          if (path->owner == nullptr) return;
          path->owner->StateOf(queue).running = false;
          path->owner->ScheduleNext(queue);
          done(status, *out);
        });
  });
}

void LongReads::Walk(std::function<void(const Store&)> walk, std::function<void(const Status&)> done) {
  StateOf(RenderQueue::kPlain).running = true;
  group_.feed.tree_reads().Run([&feed = group_.feed, walk = std::move(walk)] { walk(feed.store()); },
                               [path = return_path_, done = std::move(done)](const Status& status) {
                                 if (path->owner == nullptr) return;
                                 path->owner->StateOf(RenderQueue::kPlain).running = false;
                                 path->owner->ScheduleNext(RenderQueue::kPlain);
                                 done(status);
                               });
}

}  // namespace quorate::frontend::consul
