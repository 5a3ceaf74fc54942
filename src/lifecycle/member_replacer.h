// MemberReplacer replaces each member that may have lost acknowledged entries or promises with a new member at the same
// address. The node then rejoins under the new id (node/directory/data_archive.h). It runs on the main thread.
//
// Such a node reports its loss (loss_report.h). It may run on a copy of the member's directory, so the leader replaces
// the member only after a grace period in which the reports go on and the member has no link.
//
// There is no such doubt about an id that is marked as rolled back (env/incarnation_tracker.h). Any node that knows of
// the mark proposes the replacement at once. Only the first proposal succeeds, because it removes the old member.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/lifetime_guard.h"
#include "env/incarnation_tracker.h"
#include "host/group_backend.h"
#include "lifecycle/loss_report.h"

namespace quorate::server {

class MemberReplacer {
 public:
  using ChooseId = std::function<ReplicaId(ReplicaId replaced)>;  // Returns an id that no member ever had.

  MemberReplacer(const env::IncarnationTracker& memory, host::GroupBackend& backend, ChooseId choose_id)
      : memory_(memory), backend_(backend), choose_id_(std::move(choose_id)) {}

  // Proposes a replacement if one is needed, or logs a warning if there is no leader. Call about every 100 ms.
  void Tick(std::uint64_t now_ns, const std::set<ReplicaId>& linked);
  void OnLossReport(const LossReport& report);
  // Proposes to replace `old` with a new member, unless a proposal is already in flight. `reason` follows the member's
  // name in the log message, as in "was set back".
  void Replace(const coord::MemberInfo& old, const std::string& reason);
  // Returns one line for each rolled-back member, for `quorate status`.
  std::vector<std::string> Problems() const;
  bool IsRolledBack(ReplicaId member) const;
  const LossReport* FindReport(ReplicaId member) const;  // Returns null unless the member is reporting a loss.

 private:
  struct ReportedLoss {
    LossReport report;
    std::uint64_t first_ns = 0;
    std::uint64_t last_ns = 0;
  };

  bool IsDue(ReplicaId member) const;
  std::vector<coord::MemberInfo> RolledBackMembers() const;
  std::string Describe(const coord::MemberInfo& member) const;
  bool HasLeader() const { return backend_.group().leadership().leader.has_value(); }

  const env::IncarnationTracker& memory_;
  host::GroupBackend& backend_;
  const ChooseId choose_id_;
  std::map<ReplicaId, ReportedLoss> losses_;
  std::uint64_t now_ns_ = 0;  // As of the last tick.
  bool proposing_ = false;
  std::uint64_t next_warning_ns_ = 0;  // Zero until a replacement has to wait for a leader.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
