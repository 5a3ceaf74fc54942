// ZnodePeriodicTasks runs on the leader and produces the commands that delete expired container and TTL znodes. After
// an election it also renews every ZooKeeper session, because clients may need a full timeout to find another member.
//
// It changes no replicated state itself, and runs on the space's strand.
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

// Returns true if `path` has no children and is an expired TTL znode, or a container that once had a child. `now_ns` is
// cluster time.
bool IsReapable(const ZnodeTree& tree, std::string_view path, std::uint64_t now_ns);

class ZnodePeriodicTasks {
 public:
  explicit ZnodePeriodicTasks(std::uint64_t reap_interval_ns) : reap_interval_ns_(reap_interval_ns) {}

  void Reset(std::uint64_t monotonic_ns);  // Call this when the replica becomes leader.
  // Returns renewals for the sessions that have not been renewed since this replica became leader. The caller must not
  // propose expiries until the result is empty.
  std::vector<Command> RenewSessionsAfterElection(const ZnodeTree& tree, const Sessions& sessions,
                                                  std::uint64_t now_ns);
  // Scans the next batch of container and TTL znodes, and appends a ReapZnodes command to `due` if any have expired.
  void AddDue(const ZnodeTree& tree, std::uint64_t now_ns, std::uint64_t monotonic_ns, std::vector<Command>* due);

 private:
  const std::uint64_t reap_interval_ns_;
  std::uint64_t next_round_ns_ = 0;
  std::string next_path_;                         // Where the current scan continues.
  std::optional<std::uint64_t> leader_since_ns_;  // Cluster time.
  bool sessions_renewed_ = false;
};

}  // namespace quorate::coord
