// What `quorate status` does, for `quorate endpoint status` too. Thread rule: blocks.
#pragma once

#include "quorate/spaces.pb.h"
#include "toolkit/connection.h"

namespace quorate::cli {

// Prints the table, or --json's lines, and returns the exit status.
int RunStatus(const ConnectionArguments& arguments);

// Counts the keys, znodes and other items in the client's space.
Result<v1::Contents> FetchContents(client::EtcdClient& client);

// Replaces the endpoints of `arguments` by the client URLs of the members in `list`. Fails if they have none.
Status UseAllMembers(const etcdserverpb::MemberListResponse& list, ConnectionArguments* arguments);

}  // namespace quorate::cli
