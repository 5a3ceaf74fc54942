// `quorate serve --zoo-cfg FILE`: ZooKeeper's own files as the flags that they amount to.
//
// Called by server::Validate, before it looks at any flag. Any thread. It only reads.
#pragma once

#include "base/result.h"
#include "node/config/config.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

// The keys of the files, if there are any, with those of --zookeeper over them. Fills in flags that are empty.
Result<Properties> LoadProperties(ServeFlags* flags);
// Whether a member has started in it before.
bool HasMemberData(const std::string& data_dir);

}  // namespace quorate::server::zookeeper
