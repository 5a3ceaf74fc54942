// TreeReads runs long reads of the state that keeps no history, such as Consul's keys or the keys of a lease, in
// slices. Runs on the space's strand.
//
// Such a read cannot pin a revision, so apply waits while one is suspended. Only this space waits. The reads run one
// after the other, and apply has a turn between two of them.

#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>

#include "base/lifetime_guard.h"
#include "base/limits/sliced_task.h"
#include "base/result.h"

namespace quorate::coord {

struct State;

class TreeReads {
 public:
  using Done = std::function<void(const Status&)>;

  TreeReads(State& state, std::uint64_t slice_work) : state_(&state), slice_work_(slice_work) {}
  ~TreeReads();  // Fails the reads.
  TreeReads(const TreeReads&) = delete;
  TreeReads& operator=(const TreeReads&) = delete;

  // Switches to the state of a snapshot, and fails the reads. Call it while the old state still exists.
  void Rebase(State& state);

  // If `done` gets OK, the state is still the one that `body` has read. Both may run before this returns.
  void Run(std::function<void()> body, Done done);

  // Returns whether apply must wait. In that case, `ready` is called when it may go on.
  bool HoldsApply(const std::function<void()>& ready);

 private:
  struct Read {
    std::function<void()> body;
    Done done;
  };

  void RunSlice();
  void RunSliceSoon();
  void FailAll(const Status& status);

  State* state_;
  const std::uint64_t slice_work_;
  std::deque<Read> reads_;
  std::optional<SlicedTask> first_task_;
  std::function<void()> resume_apply_;
  bool is_scheduled_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::coord
