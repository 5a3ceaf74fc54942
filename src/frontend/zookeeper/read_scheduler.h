// ReadScheduler decides when a connection may build a long response, such as a list of 100,000 children. It runs on the
// main thread.
//
// A response is built in one piece, because it must show one state of the tree. If many clients ask at once, building
// all responses in one turn of the event loop would delay heartbeats, and holding them all would exhaust memory. A long
// response is therefore built only while the turn has budget left and the port's unsent output is below a limit. Other
// connections wait in a FIFO queue. Short responses never wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "base/lifetime_guard.h"
#include "env/executor.h"
#include "frontend/zookeeper/watches.h"

namespace quorate::frontend::zookeeper {

class ReadScheduler {
 public:
  static constexpr std::size_t kWorkPerTurn = 1 << 20;  // In bytes. The last response of a turn may exceed it.

  // `resume` runs in a later turn for each connection that has waited. During that call, CanBuildResponse returns true
  // until the turn's budget or the memory is used up.
  ReadScheduler(env::Executor& executor, std::uint64_t output_bytes_max, std::function<void(ConnectionId)> resume)
      : executor_(executor), output_bytes_max_(output_bytes_max), resume_(std::move(resume)) {}

  bool CanBuildResponse() const { return (waiting_.empty() || resuming_) && HasCapacity(); }
  void Enqueue(ConnectionId id);
  void OnResponseBuilt(std::size_t work);
  void OnOutputChanged(std::uint64_t bytes_before, std::uint64_t bytes_now);  // Reports one connection's output size.

  bool waits_for_memory() const { return !waiting_.empty() && output_bytes_ >= output_bytes_max_; }
  const std::deque<ConnectionId>& waiting() const { return waiting_; }  // May include closed connections.

 private:
  bool HasCapacity() const { return work_ < kWorkPerTurn && output_bytes_ < output_bytes_max_; }
  void ScheduleTurn();
  void RunTurn();

  env::Executor& executor_;
  const std::uint64_t output_bytes_max_;
  const std::function<void(ConnectionId)> resume_;
  std::deque<ConnectionId> waiting_;
  std::size_t work_ = 0;  // The work done in the current turn.
  std::uint64_t output_bytes_ = 0;
  bool scheduled_ = false;
  bool resuming_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::frontend::zookeeper
