// Implements `quorate serve --zoo-cfg FILE` by translating ZooKeeper's configuration files into the equivalent flags.
//
// server::Validate() does this before it checks the flags. The functions write no files, and may be called from any
// thread.
#pragma once

#include "base/result.h"
#include "node/config/config.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

// Returns the properties of zoo.cfg and its dynamic file, if --zoo-cfg is given. Keys of --zookeeper override those of
// the files. JVM flags count too (zookeeper/jvm_flags.h). Also fills in empty `flags` from the files.
Result<Properties> LoadProperties(ServeFlags* flags);
// Returns true if a node has been started in `data_dir` before.
bool HasMemberData(const std::string& data_dir);
// Returns the member's directory inside `path` if that is the dataDir of a zoo.cfg, or the volume of a pod. Otherwise
// returns `path`.
std::string MemberDirectoryOf(const std::string& path);

}  // namespace quorate::server::zookeeper
