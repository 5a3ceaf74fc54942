// Housekeeping: what a member does without being asked. Runs the leader's due commands (lease expiry, cluster time),
// delivers watch events after applying, and tells the cluster this member's name and client URLs.
//
// Made by GroupHost. Thread rule: the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "env/clock.h"
#include "env/executor.h"
#include "host/group_backend.h"
#include "host/membership/catch_up_state.h"
#include "host/options.h"
#include "host/session_grace.h"
#include "host/stall_clock.h"
#include "host/stall_tracker.h"

namespace quorate::host {

class Housekeeping {
 public:
  // `chores` are run at every tick, about every 100 ms; once a minute while the group sleeps and no time runs out in
  // it.
  Housekeeping(const HostOptions& options, GroupBackend& backend, const members::CatchUpState& present,
               env::Executor& executor, const env::Clock& clock, std::function<void()> chores);
  ~Housekeeping();
  Housekeeping(const Housekeeping&) = delete;
  Housekeeping& operator=(const Housekeeping&) = delete;

  void OnApplied();
  void OnWake();
  void PumpSoon();  // delivers what watches are due, from a task of its own

 private:
  void ScheduleTick();
  void Tick();
  void ObserveMembers();
  StallClock::Stall SampleStall(std::uint64_t now_ns);
  void DetectStandstill(std::uint64_t now_ns);
  std::uint64_t UpdateFlushAllowance();
  void ProposeDue();
  void Publish();
  enum class FullSinks : std::uint8_t { kSkip, kAskAgain };
  void PumpWatches(FullSinks full_sinks);
  void PostPump();

  const coord::PublishMember published_;  // what the cluster should know of this member
  const bool of_a_space_;
  const std::uint64_t phase_ns_;
  const std::uint64_t election_ns_;
  const std::uint64_t pause_tolerance_ns_;
  const std::uint64_t standstill_ns_;
  const std::shared_ptr<StorageProgress> storage_progress_;
  const std::function<void()> chores_;
  GroupBackend& backend_;
  const members::CatchUpState& present_;
  env::Executor& executor_;
  const env::Clock& clock_;
  std::unique_ptr<SessionGrace> grace_;  // null unless this member leads a group with ZooKeeper sessions
  StallClock stall_clock_;
  StallTracker commit_stall_;
  StallTracker apply_stall_;
  LogIndex flushed_;
  std::optional<std::uint64_t> flushes_at_standstill_;  // Set while applying is at a standstill.
  std::uint64_t backlog_bytes_ = 0;                     // At the last tick.
  std::uint64_t bulk_bytes_ = 0;                        // The part of the backlog that has arrived in very large steps.
  env::TimerId timer_ = 0;
  bool dozing_ = false;  // the timer is the long one
  bool publishing_ = false;
  bool pump_posted_ = false;
  bool asks_full_sinks_ = false;  // At the next step of delivery.
  bool delivering_ = false;       // the last step left more to do
  std::uint64_t due_in_flight_ = 0;
  std::shared_ptr<const bool> alive_;
};

}  // namespace quorate::host
