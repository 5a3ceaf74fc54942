// Java's format of properties, in which zoo.cfg, its dynamic file and /zookeeper/config are written.
//
// For server/zookeeper/ensemble. Plain functions, any thread. Every text means something, as it does to Java.
#pragma once

#include <string>
#include <string_view>

#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

// Each value's origin is "NAME:LINE".
void ParseJavaProperties(std::string_view text, const std::string& name, Properties* properties);

}  // namespace quorate::server::zookeeper
