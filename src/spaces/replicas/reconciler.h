// Reconciler acts on a space's leader, and moves the group toward the state that its row in the space table describes.
// It takes one step at a time, in this order:
//  1. Raise the group's feature level to that of the system group.
//  2. Log the row's newest generation as the desired config, so that a later leader with a stale table cannot undo it.
//  3. Change the members. New replicas catch up and become voters. The old replicas are removed only after the new ones
//     vote and have loaded their state. Read replicas stay learners.
//  4. Write the new voters to the table. The nodes of the removed replicas then drop them.
//  5. If the space is closed and no transaction needs it, save its final snapshot and erase its row.
//
// Each step is derived from the current table, desired config and membership, so a new leader continues where the old
// one stopped. Runs on the main thread, except for IsConverged, which runs on the space's strand.
#pragma once

#include <cstdint>

#include "base/lifetime_guard.h"
#include "host/membership/group_control.h"
#include "host/membership/reconfiguration.h"
#include "spaces/replicas/space_context.h"

namespace quorate::spaces {

class Reconciler {
 public:
  Reconciler(SpaceContext& context, Replica& replica);
  bool HasWork() const { return NextStep() != Step::kNone; }
  void Tick();
  void OnRowChanged(const coord::Space& row);  // Also call this when the cluster's feature level changes.
  bool IsConverged() const;                    // Whether no step remains, as of the last OnRowChanged.

 private:
  enum class Step : std::uint8_t { kNone, kRaiseLevel, kLogDesiredConfig, kChangeMembers, kReportVoters, kDeleteSpace };
  Step NextStep() const;
  const coord::DesiredConfig& desired_config() const;
  const coord::Space* space() const;
  bool HasDesiredMembers() const;
  void ChangeMembers();
  bool NewReplicasHaveLoaded();  // If it returns false, it has started to collect their status.
  void ReportVoters();
  void DeleteSpace();
  // Returns the completion callback for a step, and blocks further steps until that callback runs. `on_success` runs
  // only if the step succeeded and the Reconciler still exists.
  Done TrackStep(std::function<void()> on_success = [] {});

  SpaceContext& context_;
  Replica& replica_;
  members::GroupControl control_;
  members::Reconfiguration reconfiguration_;
  struct {
    std::uint64_t generation = 0;
    LogIndex index;
  } marker_entry_;  // An entry that was proposed after the membership of this generation took effect.
  struct {
    std::uint64_t generation = 0;
    LogIndex index;
    bool reached = false;
  } load_target_;  // The leader's applied index when it started the membership change for this generation.
  struct {
    bool stable = false;
    std::uint64_t generation = 0;
    std::uint32_t level = 0;
  } last_row_;
  bool step_in_flight_ = false;
  std::uint64_t backoff_until_ns_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
