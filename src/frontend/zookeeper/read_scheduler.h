// ReadScheduler decides when a connection may build a long answer, such as a list of 100,000 children.
//
// An answer is built in one piece, because it must show one state of the tree. If many clients ask at once, building
// all answers in one turn of the event loop would stop the heartbeats, and holding them all would exhaust the memory.
// So a long answer is built only while the turn has work left and the unsent output of the port is below a limit. Other
// connections wait in a queue, first come, first served. Short answers never wait.
//
// Owned by Service. Thread rule: the port's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "env/executor.h"
#include "frontend/zookeeper/watches.h"

namespace quorate::frontend::zookeeper {

class ReadScheduler {
 public:
  static constexpr std::size_t kWorkPerTurn = 1 << 20;  // bytes of long answers; the last one may exceed it

  // `resume` runs in a later turn, for a connection that has waited. During the call, MayBuild is true until the
  // connection has used up the turn or the memory.
  ReadScheduler(env::Executor& executor, std::uint64_t output_bytes_max, std::function<void(ConnectionId)> resume)
      : executor_(executor), output_bytes_max_(output_bytes_max), resume_(std::move(resume)) {}

  bool CanBuildResponse() const { return (waiting_.empty() || resuming_) && HasCapacity(); }
  void Enqueue(ConnectionId id);
  void OnResponseBuilt(std::size_t work);
  void OnOutputChanged(std::uint64_t bytes_before, std::uint64_t bytes_now);  // of one connection

  bool waits_for_memory() const { return !waiting_.empty() && output_bytes_ >= output_bytes_max_; }
  const std::deque<ConnectionId>& waiting() const { return waiting_; }  // It may name closed connections.

 private:
  bool HasCapacity() const { return work_ < kWorkPerTurn && output_bytes_ < output_bytes_max_; }
  void ScheduleTurn();
  void RunTurn();

  env::Executor& executor_;
  const std::uint64_t output_bytes_max_;
  const std::function<void(ConnectionId)> resume_;
  std::deque<ConnectionId> waiting_;
  std::size_t work_ = 0;  // in this turn
  std::uint64_t output_bytes_ = 0;
  bool scheduled_ = false;
  bool resuming_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::frontend::zookeeper
