// SimulatedJournal runs a member's change journal on a disk of its own, which at times hangs, fills up, and loses
// unsynced bytes in a crash. It schedules no events and has its own random numbers, so it does not alter a run.
//
// Not thread-safe.
#pragma once

#include <optional>

#include "base/time_units.h"
#include "env/memory_disk.h"
#include "journal/journal.h"
#include "sim/core/random.h"

namespace quorate::sim {

class SimulatedJournal {
 public:
  SimulatedJournal(env::Executor& executor, SeededRandom random)
      : random_(std::move(random)), disk_(executor, random_.Next()) {}

  journal::Journal& Start(const env::Clock& clock) {
    const journal::Options options{.scope = {.all_writes = true},
                                   .bytes_max = random_.Between(16 << 10, 1 << 20),
                                   .retention_ns = 24 * kHour,
                                   .queue_bytes_max = 32 << 10};
    return journal_.emplace(options, disk_, clock);
  }

  void Tick() {
    constexpr std::uint64_t kFaultOneIn = 100, kFaultTicksMax = 30;
    if (fault_ticks_ > 0) {
      --fault_ticks_;
    } else if (random_.Below(kFaultOneIn) == 0) {
      fault_ticks_ = random_.Below(kFaultTicksMax);
      hangs_ = random_.Below(2) == 0;
      if (!hangs_) disk_.SetCapacity(disk_.used() + random_.Between(1, 1'000));
    } else {
      hangs_ = false;
      disk_.SetCapacity(0);
    }
    if (!hangs_) journal_->Flush();
  }

  void Crash(env::Survival survival) {
    disk_.Crash(survival);
    journal_.reset();
  }

  journal::Journal& running() { return journal_.value(); }

 private:
  SeededRandom random_;
  env::MemoryDisk disk_;
  std::optional<journal::Journal> journal_;
  std::uint64_t fault_ticks_ = 0;
  bool hangs_ = false;
};

}  // namespace quorate::sim
