// Parses version 1 of the HashiCorp configuration language, which has neither expressions nor variables. Use it through
// config_tree.h. Any thread.
#pragma once

#include <string_view>

#include "base/result.h"
#include "toolkit/consul/config_tree.h"

namespace quorate::cli::consul {

// Fills in `source->root`. An error names the source and the line.
Status ParseHcl(std::string_view text, ConfigSource* source);

}  // namespace quorate::cli::consul
