// ApplyQueue: decided entries from the core to the state machine.
//
// Owned by Driver. Thread rule: the executor's thread. An entry whose data is not in memory waits for
// StateMachine::Prepare, and with it all behind it; consensus goes on meanwhile. While a snapshot replaces the state
// nothing is executed, and what the snapshot covers is dropped.
//
// Invariants:
//  1. Entries are executed in index order, each once, and only when Prepare said so.
//  2. No entry begins while blocked or paused.
//  3. A turn executes at most kSliceEntries, and starts no entry after kSliceNs. So neither a long replay nor a run of
//     expensive entries keeps heartbeats waiting.
//  4. An entry that may be long runs in a SlicedTask, one slice per Run. It is never abandoned half done: Block and the
//     destructor finish it in one step.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/limits/sliced_task.h"
#include "consensus/core.h"
#include "env/clock.h"
#include "replica/state_machine.h"

namespace quorate::replica {

class ApplyQueue {
 public:
  static constexpr std::size_t kSliceEntries = 2'000;
  static constexpr std::uint64_t kSliceNs = 20'000'000;
  static constexpr std::uint64_t kSlowApplyNs = 100'000'000;  // As in etcd. It includes the wait for the disk.
  static constexpr std::uint64_t kEntryOverheadBytes = 96;
  static constexpr std::uint64_t kPausedBytesMax = 1 << 20;

  using Executed = std::function<void(const consensus::Entry& entry, std::unique_ptr<Outcome> outcome)>;

  // `decided`: the last entry that the core takes for executed. `wake` asks for another Run, later.
  ApplyQueue(StateMachine& machine, const env::Clock& clock, LogIndex decided, std::function<void()> wake);

  // REQUIRES that they follow decided(); those that the machine covers already are passed over.
  void Push(std::vector<consensus::Entry> entries);
  // Returns whether the machine moved.
  bool Run(const Executed& executed);

  // A snapshot up to `upto` is to replace the state.
  void Block(LogIndex upto);
  void Unblock();
  void SetPaused(bool paused) { paused_ = paused; }  // After a pause, the caller asks for another Run.
  // Whether a paused queue must get no more entries. A blocked one must, because its snapshot may wait for them.
  bool IsPausedAndFull() const { return paused_ && !blocked_ && bytes_ > kPausedBytesMax; }
  bool blocked() const { return blocked_; }
  bool waiting() const { return waiting_; }  // Whether the first entry waits for StateMachine::Prepare.

  LogIndex decided() const { return decided_; }
  std::uint64_t bytes() const { return bytes_; }
  std::size_t entries() const { return queue_.size(); }
  std::uint64_t slow_applies() const { return slow_applies_; }

 private:
  void AnnounceNext();
  bool AdvanceFirst();  // Returns whether the first entry is applied now.
  void PrepareAndApplyFirst();
  bool Prepared(const consensus::Entry& entry);
  void StopWaiting();
  void PopFront();

  StateMachine& machine_;
  const env::Clock& clock_;
  const std::function<void()> wake_;
  std::deque<consensus::Entry> queue_;
  LogIndex expected_;  // The last entry that was given to StateMachine::Expect.
  std::uint64_t bytes_ = 0;
  LogIndex decided_;
  std::optional<std::uint64_t> first_started_ns_;  // When the first entry had its turn.
  std::uint64_t slow_applies_ = 0;
  bool blocked_ = false;
  bool paused_ = false;
  bool waiting_ = false;          // for Prepare's call
  std::uint64_t generation_ = 0;  // calls of Prepare for entries that were dropped since are told by it
  std::function<void()> ready_;   // what Prepare calls, of this generation
  std::shared_ptr<const bool> alive_;

  std::unique_ptr<Outcome> first_outcome_;
  std::uint64_t first_work_ns_ = 0;       // The time of the first entry's earlier slices.
  std::optional<SlicedTask> first_task_;  // It is the last field, because its body uses the others.
};

}  // namespace quorate::replica
