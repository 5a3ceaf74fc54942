#include "load/event_checker.h"

namespace quorate::cli {

Status EventChecker::Report(std::size_t source, ResourceKind kind, Revision revision, const ObjectChange& change) {
  auto found = pending_.find(revision);
  if (found == pending_.end()) found = pending_.emplace(revision, Pending{kind, change}).first;
  Pending& pending = found->second;
  if (pending.change != change || pending.reported.test(source))
    return Status::DataLoss("the writer and the watchers disagree about revision " + std::to_string(revision));
  pending.reported.set(source);
  if (IsComplete(revision, pending)) pending_.erase(found);
  return {};
}

void EventChecker::SkipUpTo(std::size_t watcher, ResourceKind kind, Revision revision) {
  skipped_.at(watcher).at(kind) = revision;
  std::erase_if(pending_, [this](const auto& entry) { return IsComplete(entry.first, entry.second); });
}

bool EventChecker::IsComplete(Revision revision, const Pending& pending) const {
  for (std::size_t watcher = 0; watcher < kWatchers; ++watcher) {
    if (!pending.reported.test(watcher) && revision > skipped_.at(watcher).at(pending.kind)) return false;
  }
  return pending.reported.test(kWriter);
}

}  // namespace quorate::cli
