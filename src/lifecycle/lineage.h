// Encodes the ancestry of a cluster in its token. A restore appends "-restored-DIGEST", a recovery appends
// "-supersedes-CLUSTER_ID", and a switch in place appends "-etcd-log-TERM-INDEX" or "-zookeeper-log-EPOCH-ZXID", the
// end of the log that it converted. Every joining member receives the token, so all members know where their cluster
// comes from. The functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace quorate::server {

std::string RestoredToken(std::string token, std::string_view digest);
std::string RecoveredToken(std::string token, ClusterId superseded);
struct SwitchPoint {
  enum class From : std::uint8_t { kEtcd, kZooKeeper };

  From from = From::kEtcd;
  std::uint64_t term = 0;
  std::uint64_t index = 0;
};
std::string SwitchedToken(std::string token, const SwitchPoint& point);
// Returns the point that was passed to SwitchedToken(), or nullopt if the cluster was not switched in place.
std::optional<SwitchPoint> SwitchedAt(std::string_view token);
// Servers that were started alone all derive the same cluster id and member id. The `mark` in their tokens tells their
// clusters apart. The suffix begins like that of a restore, so that older builds accept the token.
std::string MarkedToken(std::string token, std::uint64_t mark);
std::uint64_t MarkOf(std::string_view token);  // Returns the last mark, or zero if there is none.
// Returns the token of the flags, without any suffix.
std::string_view OriginOf(std::string_view token);
// Returns the ids of all clusters that were superseded by the recoveries recorded in `token`.
std::set<ClusterId> SupersededClusters(std::string_view token);
// Returns true if `token` equals `origin`, or was derived from it by restores, recoveries and switches.
bool TokenDerivesFrom(std::string_view token, std::string_view origin);

}  // namespace quorate::server
