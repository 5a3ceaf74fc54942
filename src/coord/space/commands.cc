#include "coord/space/commands.h"

#include "coord/execution.h"
#include "coord/space/space_table.h"

namespace quorate::coord {
namespace {

Result<std::monostate> ToEmptyResult(const Status& status) {
  if (!status.ok()) return status;
  return std::monostate();
}

}  // namespace

Result<std::monostate> Execute(const PutSpace& put, const Execution& run) {
  return ToEmptyResult(run.state.spaces.Put(put.row));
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
