#include "frontend/zookeeper/read_scheduler.h"

namespace quorate::frontend::zookeeper {

void ReadScheduler::Enqueue(ConnectionId id) {
  waiting_.push_back(id);
  ScheduleTurn();
}

void ReadScheduler::OnResponseBuilt(std::size_t work) {
  work_ += work;
  ScheduleTurn();
}

void ReadScheduler::OnOutputChanged(std::uint64_t bytes_before, std::uint64_t bytes_now) {
  output_bytes_ += bytes_now - bytes_before;
  if (!waiting_.empty() && HasCapacity()) ScheduleTurn();
}

void ReadScheduler::ScheduleTurn() {
  if (std::exchange(scheduled_, true)) return;
  executor_.Post(lifetime_.Guard([this] { RunTurn(); }));
}

void ReadScheduler::RunTurn() {
  scheduled_ = false;
  work_ = 0;
  resuming_ = true;
  while (!waiting_.empty() && HasCapacity()) {
    const ConnectionId id = waiting_.front();
    waiting_.pop_front();
    resume_(id);
  }
  resuming_ = false;
}

}  // namespace quorate::frontend::zookeeper
