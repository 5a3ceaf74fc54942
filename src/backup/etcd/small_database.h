// Builds an etcd database file with a few keys, in memory. Any thread may call it.
#pragma once

#include <string>
#include <vector>

#include "store/key_value.h"

namespace quorate::server::etcd_file {

// The file has no history, leases, users or members.
std::string EncodeSmallDatabase(const std::vector<store::KeyValue>& keys);

}  // namespace quorate::server::etcd_file
