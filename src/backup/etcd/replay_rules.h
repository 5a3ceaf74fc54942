// Applies a request of etcd's log with the effect that it had in etcd.
//
// The log also holds requests that etcd refused, so a refusal is no error as such. It is accepted only if every version
// of etcd refuses the request too. Some patch releases have added checks, and a data directory does not say which
// release wrote it. If the effect depends on that, the replay stops rather than guess.
#pragma once

#include "base/result.h"
#include "coord/command.h"
#include "host/offline_machine.h"

namespace quorate::server::etcd_file {

// Blocks. Returns UNIMPLEMENTED if the effect in etcd is unknown or cannot be reproduced.
Status ApplyAsEtcd(coord::Command command, host::OfflineMachine& state);

}  // namespace quorate::server::etcd_file
