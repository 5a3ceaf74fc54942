#include "coord/space/commands.h"

#include "coord/execution.h"
#include "coord/space/rows.h"
#include "coord/space/space_table.h"

namespace quorate::coord {
namespace {

Result<std::monostate> ToEmptyResult(const Status& status) {
  if (!status.ok()) return status;
  return std::monostate();
}

// A build that does not know a row's format refuses the row as it refuses an empty one, so all replicas agree.
std::string_view UnlessTooNew(std::string_view row, const Execution& run) {
  return run.state.level.now() < FeatureLevelOfRow(row) ? std::string_view() : row;
}

}  // namespace

Result<std::monostate> Execute(const PutSpace& put, const Execution& run) {
  return ToEmptyResult(run.state.spaces.Put(UnlessTooNew(put.row, run)));
}

Result<std::monostate> Execute(const EraseSpace& erase, const Execution& run) {
  const Space* space = run.state.spaces.Find(erase.group);
  if (space != nullptr && space->phase < Space::Phase::kDeleting) run.changes.Add({"space", "delete", space->name});
  return ToEmptyResult(run.state.spaces.Erase(erase.group, erase.version));
}

Result<std::monostate> Execute(const PutPolicy& put, const Execution& run) {
  return ToEmptyResult(run.state.spaces.SetPolicy(UnlessTooNew(put.row, run)));
}

Result<std::monostate> Execute(const SetDesiredConfig& command, const Execution& run) {
  return ToEmptyResult(run.state.spaces.SetDesiredConfig(UnlessTooNew(command.row, run)));
}

}  // namespace quorate::coord
