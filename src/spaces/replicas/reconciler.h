// Steering: what a space's leader does to make its group what the fleet's table wants, one step at a time:
//   level    the group's feature level follows group 1's
//   charter  it logs the table's newest generation. Leaders whose tables are behind do not lead it back then
//   members  newcomers are taught, then vote; only when all vote, and have loaded what they were sent, do the
//            others leave
//   report   it tells the table who votes, upon which the nodes that have left drop their copies
//   end      a closed space that no transaction needs is saved, and taken out of the table
//
// Owned by Copy, which ticks it while the group is awake. Thread rule: the home thread, but for IsSettled. Each step
// follows from table, charter and members as they are, so whoever leads next goes on.
#pragma once

#include <cstdint>
#include <memory>

#include "host/membership/group_control.h"
#include "host/membership/reconfiguration.h"
#include "spaces/replicas/space_context.h"

namespace quorate::spaces {

class Reconciler {
 public:
  Reconciler(SpaceContext& context, Replica& replica);
  bool HasWork() const { return NextStep() != Step::kNone; }
  void Tick();
  void OnRowChanged(const coord::Space& row);  // it has changed, or the fleet's feature level has
  bool IsConverged() const;                    // whoever leads has no step to take, as of then

 private:
  enum class Step : std::uint8_t { kNone, kRaiseLevel, kLogDesiredConfig, kChangeMembers, kReportVoters, kDeleteSpace };
  Step NextStep() const;
  const coord::DesiredConfig& desired_config() const;
  const coord::Space* space() const;
  bool HasDesiredMembers() const;
  void ChangeMembers();
  bool NewReplicasHaveLoaded();  // false: they are asked
  void ReportVoters();
  void DeleteSpace();
  // No other step is taken until it was called; `then` only after a success, and while this is there.
  Done TrackStep(std::function<void()> on_success = [] {});

  SpaceContext& context_;
  Replica& replica_;
  members::GroupControl control_;
  members::Reconfiguration reconfiguration_;
  struct {
    std::uint64_t generation = 0;
    LogIndex index;
  } marker_entry_;  // an entry that was proposed when the members were those of this generation
  struct {
    std::uint64_t generation = 0;
    LogIndex index;
    bool reached = false;
  } load_target_;  // how far this leader was when it began to change the members for this generation
  struct {
    bool stable = false;
    std::uint64_t generation = 0;
    std::uint32_t level = 0;
  } last_row_;
  bool step_in_flight_ = false;
  std::uint64_t backoff_until_ns_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces
