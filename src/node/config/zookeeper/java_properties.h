// Parses the Java properties format, which zoo.cfg, its dynamic file and /zookeeper/config use. Parsing never fails:
// any text is valid input.
#pragma once

#include <string>
#include <string_view>

#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

// Adds the keys of `text` to `properties`. The origin of each value is "NAME:LINE".
void ParseJavaProperties(std::string_view text, const std::string& name, Properties* properties);

}  // namespace quorate::server::zookeeper
