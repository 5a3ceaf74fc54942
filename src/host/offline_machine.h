// OfflineMachine is a state machine that belongs to no group. A restore fills it from a snapshot, drives it through a
// log or commands of its own, and reads its rows. The calls block, and run the machine's event loop meanwhile.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/result.h"
#include "consensus/core.h"
#include "coord/machine.h"
#include "replica/state_machine.h"

namespace quorate::host {

class OfflineMachine {
 public:
  // Runs the engine's executor until `condition` is true. Returns false if that takes too long.
  using RunUntil = std::function<bool(const std::function<bool()>& condition)>;
  using Visit = std::function<Status(std::vector<replica::SnapshotRow>)>;

  // `machine` must have been opened on `engine`, for `group`. `run_until` is destroyed last, so it may own the
  // executor.
  OfflineMachine(GroupId group, RunUntil run_until, std::unique_ptr<store::Engine> engine,
                 std::unique_ptr<coord::Machine> machine)
      : group_(group), run_until_(std::move(run_until)), engine_(std::move(engine)), machine_(std::move(machine)) {}

  // Replaces the state with the rows of a snapshot, as `walk` gives them.
  Status Install(LogIndex last, std::uint64_t state_hash, const std::function<Status(const Visit&)>& walk);
  Result<std::unique_ptr<replica::Outcome>> ApplyEntry(const consensus::Entry& entry);
  Status Apply(const consensus::Entry& entry) { return ApplyEntry(entry).status(); }
  // Applies `command` as the next entry, in the server's name. Returns the error if the machine refuses the command.
  Result<coord::CommandOutcome> Execute(coord::Command command);
  // Visits the rows of the present state in order, starting with those of `first`.
  Status Walk(const Visit& visit, store::Table first = store::Table::kLocal);

  GroupId group() const { return group_; }
  coord::Machine& machine() { return *machine_; }

 protected:
  Status FlushAndClose();  // Afterwards, the object can only be destroyed.

 private:
  Status Await(const std::function<void(std::function<void(Status)>)>& begin);

  GroupId group_;
  RunUntil run_until_;
  std::unique_ptr<store::Engine> engine_;
  std::unique_ptr<coord::Machine> machine_;
};

}  // namespace quorate::host
