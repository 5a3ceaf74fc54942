// SetBackMembers: what this member does about others that were set back (env/incarnation_tracker.h): it has each
// replaced by a new member at the same address, which is how the old one returns (node/directory/data_archive.h), and
// says so.
//
// Made by Node, ticked by Housekeeping. Thread rule: the reactor's thread. Any member that knows proposes it; who comes
// second is refused, for the old one is no member any more.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "coord/machine.h"
#include "env/incarnation_tracker.h"
#include "env/random.h"
#include "replica/group.h"

namespace quorate::server {

class MemberReplacer {
 public:
  MemberReplacer(const env::IncarnationTracker& memory, coord::Machine& machine, replica::Group& group,
                 env::Random& random);

  void Tick(std::uint64_t now_ns);  // about every 100 ms
  // Proposes a new member in its place, unless such a proposal is under way. `why` is for the log: "was set back".
  void Replace(const coord::MemberInfo& old, const std::string& reason);
  // For `quorate status`, a line for each.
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
  std::uint64_t next_warning_ns_ = 0;  // when to say again that it waits
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
