// A role's permissions, for people (as etcdctl prints them) and for scripts. Thread rule: writes to standard output.
#pragma once

#include <string>

#include "etcd/rpc.pb.h"

namespace quorate::cli {

void PrintRole(const std::string& role, const etcdserverpb::AuthRoleGetResponse& answer, bool json);

}  // namespace quorate::cli
