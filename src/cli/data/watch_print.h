// Formats watch events as etcdctl does: as JSON, and as environment variables for a command that runs on each event.
// The functions may run on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "etcd/rpc.pb.h"

namespace quorate::cli {

std::string WatchEtcdJson(const etcdserverpb::WatchResponse& response);
// Returns the ETCD_WATCH_* variables for `event`, each as "NAME=value".
std::vector<std::string> EventVariables(const mvccpb::Event& event, std::int64_t revision);

}  // namespace quorate::cli
