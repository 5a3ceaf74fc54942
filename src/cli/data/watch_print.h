// What a watch sees, in etcdctl's JSON and as the environment of a command that is run on it. Shared by `quorate watch`
// and the program called etcdctl. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "etcd/rpc.pb.h"

namespace quorate::cli {

std::string WatchEtcdJson(const etcdserverpb::WatchResponse& response);
// "NAME=value" each.
std::vector<std::string> EventVariables(const mvccpb::Event& event, std::int64_t revision);

}  // namespace quorate::cli
