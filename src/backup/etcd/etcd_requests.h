// What etcd's log asks for, as a command of ours: so that it is executed by the one state machine that has etcd's
// rules.
//
// Used by restore_etcd and log_beside. Plain functions, any thread. A request is executed for the user who made it, as
// etcd does; what etcd's servers ask for themselves needs no user.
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

// What a lease has left, noted by the leader now and then; no command of ours can say it.
struct LeaseCheckpoint {
  std::int64_t id = 0;
  std::int64_t seconds = 0;  // 0: all of it
};

struct LoggedRequest {
  std::optional<coord::Command> command;  // none: it changes neither keys nor leases nor users
  std::vector<LeaseCheckpoint> leases;
};

// `hash`: makes of a password what is kept of it. etcd 3.4 logs passwords as they were typed.
using PasswordHasher = std::function<std::string(const std::string& password)>;

// DATA_LOSS: it is damaged, or of an etcd newer than this knows.
Result<LoggedRequest> DecodeRequest(std::string_view request, const PasswordHasher& hash);

}  // namespace quorate::server::etcd_file
