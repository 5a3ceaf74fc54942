// Keeps a node from starting empty in a directory that holds the data of another server. Its clients would take the
// empty store for the real one. Every way to start a server calls RefuseForeignData before it writes anything. A
// directory of etcd is not handled here, because server/switching converts or refuses it. The functions block. Any
// thread.
#pragma once

#include <string>

#include "base/result.h"
#include "env/disk.h"
#include "node/config/config.h"

namespace quorate::server {

inline constexpr char kConsulRaftFolder[] = "raft";  // Where a Consul server keeps its data.
bool HasConsulData(const env::Disk& disk, const std::string& folder);

// Returns FAILED_PRECONDITION, with the way to import the data, if `data_dir` has never held a member and holds the
// data of Consul or ZooKeeper, or that of a member which was started with a zoo.cfg. `zookeeper_settings` may be null.
// If they await an import, or their zoo.cfg names the directory, they have already decided about ZooKeeper's data.
Status RefuseForeignData(const std::string& data_dir, const zookeeper::Settings* zookeeper_settings = nullptr);

}  // namespace quorate::server
