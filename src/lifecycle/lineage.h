// Encodes the ancestry of a cluster in its token. A restore appends "-restored-DIGEST", a recovery appends
// "-supersedes-CLUSTER_ID", and a switch from etcd appends "-etcd-log-TERM-INDEX", the end of the log that it
// converted. Every joining member receives the token, so all members know where their cluster comes from. The functions
// are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.h"

namespace quorate::server {

std::string RestoredToken(std::string token, std::string_view digest);
std::string RecoveredToken(std::string token, ClusterId superseded);
std::string SwitchedToken(std::string token, std::uint64_t term, std::uint64_t index);
// Returns the term and index that were passed to SwitchedToken(), or nullopt if the cluster was not switched from etcd.
std::optional<std::pair<std::uint64_t, std::uint64_t>> SwitchedAt(std::string_view token);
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
