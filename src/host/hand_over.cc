#include "host/hand_over.h"

#include <optional>
#include <string>
#include <utility>

#include "base/log.h"

namespace quorate::host {

void HandOver(replica::Group& group, env::Executor& executor, const env::Clock& clock, std::uint64_t timeout_ns,
              std::function<void()> done, bool quiet) {
  const std::optional<ReplicaId> to = group.Successor();
  if (!to) {
    executor.Post(std::move(done));
    return;
  }
  if (!quiet) LogInfo("transferring leadership to member " + std::to_string(to->value));
  group.TransferLeadership(*to, clock.MonotonicNs() + timeout_ns, [quiet, done = std::move(done)](replica::Fate fate) {
    if (fate != replica::Fate::kApplied && !quiet)
      LogWarn("the leadership transfer did not finish in time; the other members will hold an election");
    done();
  });
}

}  // namespace quorate::host
