// ZnodeChores: on the leader, what znodes need without anybody asking: the end of containers and TTL nodes, and a whole
// time-out for every session when it begins to lead, since their clients may have to find another member first.
//
// Owned by Machine. Thread rule: the owner's thread. Local to a member: what it asks for goes through the log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coord/command.h"
#include "coord/session/sessions.h"
#include "coord/znode/tree.h"

namespace quorate::coord {

// Whether it is a container or TTL node whose time has come. `now_ns` is cluster time.
bool IsReapable(const ZnodeTree& tree, std::string_view path, std::uint64_t now_ns);

class ZnodePeriodicTasks {
 public:
  explicit ZnodePeriodicTasks(std::uint64_t reap_interval_ns) : reap_interval_ns_(reap_interval_ns) {}

  void Reset(std::uint64_t monotonic_ns);  // leadership began
  // Until every session has been renewed since; no expiry is asked for meanwhile.
  std::vector<Command> RenewSessionsAfterElection(const ZnodeTree& tree, const Sessions& sessions,
                                                  std::uint64_t now_ns);
  void AddDue(const ZnodeTree& tree, std::uint64_t now_ns, std::uint64_t monotonic_ns, std::vector<Command>* due);

 private:
  const std::uint64_t reap_interval_ns_;
  std::uint64_t next_round_ns_ = 0;
  std::string next_path_;                         // of the round that is under way
  std::optional<std::uint64_t> leader_since_ns_;  // cluster time
  bool sessions_renewed_ = false;
};

}  // namespace quorate::coord
