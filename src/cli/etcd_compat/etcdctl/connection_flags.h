// Reads etcdctl's global flags, which select the members, the credentials and the output format. Not thread-safe.
#pragma once

#include "cli/etcd_commands/command.h"

namespace quorate::cli::etcdctl {

// Reads the flags and the ETCDCTL_ variables into `call.connection`, and prompts for a password if one is needed.
// Returns 0, or prints an error and returns the exit status.
int ReadConnectionFlags(Invocation& call);

}  // namespace quorate::cli::etcdctl
