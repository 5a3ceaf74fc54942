// Translates the requests in etcd's log into Quorate commands, so that a restore can apply them with the regular state
// machine, which implements etcd's semantics.
//
// As in etcd, a command runs with the permissions of the user who sent the request. Requests that etcd's servers may
// issue themselves run without a user. The functions may be called from any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/command.h"

namespace quorate::server::etcd_file {

// The remaining time of a lease, which etcd's leader logs periodically. Quorate has no equivalent command.
struct LeaseCheckpoint {
  std::int64_t id = 0;
  std::int64_t seconds = 0;  // Zero means the full TTL.
};

struct LoggedRequest {
  std::optional<coord::Command> command;  // Unset if the request changes no state, or only checkpoints leases.
  std::vector<LeaseCheckpoint> leases;
};

// Hashes a plaintext password. This is needed because etcd 3.4 logs passwords unhashed.
using PasswordHasher = std::function<std::string(const std::string& password)>;

// Returns DATA_LOSS if the request is damaged, or has fields that this version does not know.
Result<LoggedRequest> DecodeRequest(std::string_view request, const PasswordHasher& hash);

}  // namespace quorate::server::etcd_file
