// Reads etcd's settings from the command line, the environment or a configuration file, with etcd's precedence. If a
// configuration file is given, other flags and ETCD_ variables are ignored. Otherwise a flag and its variable must not
// have different values. The structs are plain values.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "node/process/ignored_setting.h"

namespace quorate::cli {

struct EtcdSettings {
  std::map<std::string, std::string, std::less<>> etcd_flags;  // Keyed by flag name.
  // Flags of `quorate serve` that etcd lacks, read from QUORATE_ variables.
  std::map<std::string, std::string, std::less<>> quorate_flags;
  std::vector<std::string> warnings;  // To be logged.
  std::vector<server::IgnoredSetting> ignored_settings;
  bool from_file = false;
  std::map<std::string, std::string, std::less<>> origins;  // For flags of both kinds: the file, variable or flag.

  bool Has(std::string_view name) const { return etcd_flags.find(name) != etcd_flags.end(); }
  // Returns the value that was given, or else etcd's default. REQUIRES: `name` is an etcd flag.
  std::string Get(std::string_view name) const;
  std::string DataDir() const;
  bool HasData() const;  // Returns true if the data directory holds a member of Quorate or of etcd. Blocks.
};

struct EtcdArguments {
  std::map<std::string, std::string, std::less<>> flags;
  std::vector<std::string> positional;  // The first argument that is not a flag, and all after it.
  bool help = false;
  bool check_config = false;  // --check-config, which etcd does not have.
  bool dry_run = false;       // --dry-run, which etcd does not have.
};
// Parses the arguments after the program name like Go's flag package. Returns INVALID_ARGUMENT with Go's message.
Result<EtcdArguments> ReadEtcdArguments(const std::vector<std::string>& args);

// Each entry of `environment` is "NAME=VALUE". Returns INVALID_ARGUMENT, with etcd's message where it has one,
// or the refusal of bitnami.h.
Result<EtcdSettings> GatherEtcdSettings(const EtcdArguments& arguments, const std::vector<std::string>& environment);

// Returns the names of the QUORATE_ variables that GatherEtcdSettings reads.
std::vector<std::string> QuorateOnlyVariables();

// Reads etcd's YAML configuration file. Its keys are flag names, except that the TLS flags are nested under
// client-transport-security and peer-transport-security. Errors are INVALID_ARGUMENT and name the file.
Result<EtcdSettings> ReadEtcdConfigFile(const std::string& path);

}  // namespace quorate::cli
