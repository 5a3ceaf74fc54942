// MemberReplacer replaces each member that was rolled back (env/incarnation_tracker.h) with a new member at the same
// address. The rolled-back node then rejoins under the new id (node/directory/data_archive.h). It runs on the main
// thread.
//
// Any node that knows of the rollback may propose the replacement. Only the first proposal succeeds, because it removes
// the old member.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "coord/machine.h"
#include "env/incarnation_tracker.h"
#include "env/random.h"
#include "replica/group.h"

namespace quorate::server {

class MemberReplacer {
 public:
  MemberReplacer(const env::IncarnationTracker& memory, coord::Machine& machine, replica::Group& group,
                 env::Random& random);

  // Proposes a replacement if one is needed, or logs a warning if there is no leader. Call about every 100 ms.
  void Tick(std::uint64_t now_ns);
  // Proposes to replace `old` with a new member, unless a proposal is already in flight. `reason` follows the member's
  // name in the log message, as in "was set back".
  void Replace(const coord::MemberInfo& old, const std::string& reason);
  // Returns one line for each rolled-back member, for `quorate status`.
  std::vector<std::string> Problems() const;

 private:
  std::vector<coord::MemberInfo> RolledBackMembers() const;
  std::string Describe(const coord::MemberInfo& member) const;
  bool HasLeader() const { return group_.leadership().leader.has_value(); }

  const env::IncarnationTracker& memory_;
  coord::Machine& machine_;
  replica::Group& group_;
  env::Random& random_;
  bool proposing_ = false;
  std::uint64_t next_warning_ns_ = 0;  // Zero until a replacement has to wait for a leader.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
