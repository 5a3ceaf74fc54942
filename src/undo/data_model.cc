#include "undo/data_model.h"

#include "toolkit/connection.h"

namespace quorate::cli::undo {

Status ChangedSincePlan() {
  return {StatusCode::kAborted, "it has changed since the plan"};
}

Result<std::vector<Status>> WriteInHalves(std::span<const Step> steps,
                                          const std::function<Status(std::span<const Step>)>& write_all) {
  using enum StatusCode;
  const Status status = write_all(steps);
  if (status.ok()) return std::vector<Status>(steps.size());
  const StatusCode code = status.code();
  const bool may_concern_one_key = code == kAborted || code == kPermissionDenied || code == kFailedPrecondition ||
                                   code == kInvalidArgument || code == kOutOfRange;
  const bool may_be_too_large = code == kResourceExhausted && !IsAway(status) && steps.size() > 1;
  if (!may_concern_one_key && !may_be_too_large) return status;
  if (steps.size() == 1) return std::vector{status};
  ASSIGN_OR_RETURN(std::vector<Status> results, WriteInHalves(steps.first(steps.size() / 2), write_all));
  ASSIGN_OR_RETURN(const std::vector<Status> rest, WriteInHalves(steps.subspan(steps.size() / 2), write_all));
  results.insert(results.end(), rest.begin(), rest.end());
  return results;
}

}  // namespace quorate::cli::undo
