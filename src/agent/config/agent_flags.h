// Defines the flags of `consul agent`, and turns a command line into configuration sources. Any thread.
#pragma once

#include <string>
#include <vector>

#include "agent/config/go_flags.h"
#include "base/result.h"
#include "toolkit/consul/config_tree.h"

namespace quorate::cli::consul {

std::vector<GoFlag> ConsulAgentFlags();

// Returns the sources in the order in which Consul merges them: the flags that add to lists, the files, the other
// flags, and the -hcl fragments. Adds a warning for each file in a directory that is skipped. Blocks.
Result<std::vector<ConfigSource>> ReadConfigSources(const GoArguments& arguments, std::vector<std::string>* warnings);

// Returns a text that changes whenever one of the configuration files is written, added or removed.
std::string DescribeConfigFiles(const GoArguments& arguments);

}  // namespace quorate::cli::consul
