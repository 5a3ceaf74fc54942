// What `quorate status` does, for `quorate endpoint status` too. Thread rule: blocks.
#pragma once

#include "toolkit/connection.h"

namespace quorate::cli {

// Prints the table, or --json's lines, and returns the exit status.
int RunStatus(const ConnectionArguments& arguments);

// Replaces the endpoints of `arguments` by the client URLs of the members in `list`. Fails if they have none.
Status UseAllMembers(const etcdserverpb::MemberListResponse& list, ConnectionArguments* arguments);

}  // namespace quorate::cli
