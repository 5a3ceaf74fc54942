// SlicedRead runs a read of a pinned revision in slices, between which the space goes on applying commands. It does not
// run while a command is half applied. Runs on the space's strand.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "base/lifetime_guard.h"
#include "base/limits/sliced_task.h"
#include "base/limits/working_memory.h"
#include "base/result.h"
#include "store/keyspace.h"

namespace quorate::coord {

struct State;

class SlicedRead final : private store::LongRead {
 public:
  struct Options {
    Revision oldest_revision = 0;  // The read fails if this revision is compacted after its pin was lost.
    std::shared_ptr<const void> pin_owner;
    std::shared_ptr<MemoryReservation> memory;  // It grows with the read.
    std::uint64_t slice_work = kSliceWork;
  };
  using Body = std::function<void(store::ReadSet* reads)>;

  // Pins the revision. `state` must outlive the object.
  SlicedRead(State& state, Options options);
  ~SlicedRead() override;  // Ends the body early, and does not call `done`.
  SlicedRead(const SlicedRead&) = delete;
  SlicedRead& operator=(const SlicedRead&) = delete;

  // Runs `body` from a later turn on. `done` may destroy this object. Unless it gets OK, what the body read is invalid.
  void Start(Body body, std::function<void(Status)> done);

  const std::shared_ptr<store::ReadSet>& reads() const { return reads_; }
  bool lacked_memory() const { return lacked_memory_; }
  std::uint64_t estimated_work_ns() const { return task_ ? task_->total_work() * kNsPerWork : 0; }

 private:
  bool MayContinue(std::uint64_t working_bytes) override;
  bool LoadMissing() override;
  void RunSliceSoon();
  void RunSlice();

  State& state_;
  const Options options_;
  const std::shared_ptr<store::ReadSet> reads_ = std::make_shared<store::ReadSet>();
  std::function<void(Status)> done_;
  Status status_;
  bool is_loading_ = false;
  bool lacked_memory_ = false;
  std::optional<SlicedTask> task_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::coord
