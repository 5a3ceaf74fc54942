#include "frontend/consul/long_reads.h"

#include <mutex>
#include <utility>

#include "coord/consul/store.h"

namespace quorate::frontend::consul {

// A renderer can outlive the API and its executor. `owner` is null from then on.
struct LongReads::ReturnPath {
  std::mutex mutex;
  LongReads* owner = nullptr;
};

LongReads::LongReads(Group& group) : group_(group), return_path_(std::make_shared<ReturnPath>()) {
  return_path_->owner = this;
}

LongReads::~LongReads() {
  const std::lock_guard lock(return_path_->mutex);
  return_path_->owner = nullptr;
}

bool LongReads::IsIdle(RenderQueue queue) const {
  const Queue& queue = queues_.at(static_cast<std::size_t>(queue));
  return !queue.running && queue.waiting.empty();
}

void LongReads::Await(RenderQueue queue, std::function<void()> turn) {
  const bool idle = IsIdle(queue);
  QueueOf(queue).waiting.push_back(std::move(turn));
  if (idle) ScheduleNext(queue);
}

void LongReads::ScheduleNext(RenderQueue queue) {
  group_.After(0, [this, queue] {
    Queue& queue = QueueOf(queue);
    if (queue.running || queue.waiting.empty()) return;
    const std::function<void()> turn = std::move(queue.waiting.front());
    queue.waiting.pop_front();
    turn();
    if (!queue.running) ScheduleNext(queue);
  });
}

void LongReads::Start(RenderQueue queue, Renderer render, std::shared_ptr<const std::atomic<bool>> cancelled, Done done) {
  QueueOf(queue).running = true;
  group_.run_in_background(queue, [queue, path = return_path_, pin = group_.store().Pin(), render = std::move(render),
                                  cancelled = std::move(cancelled), done = std::move(done)]() mutable {
    auto out = std::make_shared<Output>(cancelled.get());
    Status status = render(*out);
    const std::lock_guard lock(path->mutex);
    if (path->owner == nullptr) return;
    path->owner->group_.executor.Post(
        [queue, path, pin = std::move(pin), cancelled, out, status, done = std::move(done)] {
          if (path->owner == nullptr) return;
          path->owner->QueueOf(queue).running = false;
          path->owner->ScheduleNext(queue);
          done(status, *out);
        });
  });
}

}  // namespace quorate::frontend::consul
