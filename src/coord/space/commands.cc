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

}  // namespace

Result<std::monostate> Execute(const PutSpace& put, const Execution& run) {
  // A build that does not know the format refuses it as it refuses an empty row, so all replicas agree.
  const bool too_new = put.row.starts_with(kOverridesRowVersion) && run.state.level.now() < kSpaceOverridesLevel;
  return ToEmptyResult(run.state.spaces.Put(too_new ? std::string_view() : put.row));
}

Result<std::monostate> Execute(const EraseSpace& erase, const Execution& run) {
  return ToEmptyResult(run.state.spaces.Erase(erase.group, erase.version));
}

Result<std::monostate> Execute(const PutPolicy& put, const Execution& run) {
  return ToEmptyResult(run.state.spaces.SetPolicy(put.row));
}

Result<std::monostate> Execute(const SetDesiredConfig& command, const Execution& run) {
  return ToEmptyResult(run.state.spaces.SetDesiredConfig(command.row));
}

}  // namespace quorate::coord
