// EtcdSettings: what etcd's flags, its environment or its configuration file say, with etcd's precedence: a
// configuration file beats all else, and a flag and its variable must not differ.
//
// Read once by EtcdMain. Thread rule: plain values.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli {

struct EtcdSettings {
  std::map<std::string, std::string, std::less<>> etcd_flags;  // by the flag's name
  std::map<std::string, std::string, std::less<>>
      quorate_flags;                  // flags of `quorate serve` that etcd lacks, from QUORATE_...
  std::vector<std::string> warnings;  // for the log
  bool from_file = false;

  bool Has(std::string_view name) const { return etcd_flags.find(name) != etcd_flags.end(); }
  // What was given, else etcd's default. `name` is a flag of etcd's.
  std::string Get(std::string_view name) const;
};

struct EtcdArguments {
  std::map<std::string, std::string, std::less<>> flags;
  std::vector<std::string> positional;  // what is no flag, and what follows it
  bool help = false;
};
// The words behind the program's name by the rules of Go's flags. INVALID_ARGUMENT: in Go's words.
Result<EtcdArguments> ReadEtcdArguments(const std::vector<std::string>& args);

// `environment` holds "NAME=VALUE". INVALID_ARGUMENT: in etcd's words, where it has some.
Result<EtcdSettings> GatherEtcdSettings(const EtcdArguments& arguments, const std::vector<std::string>& environment);

// etcd's YAML file: the flags by their names, those of TLS below client- and peer-transport-security. INVALID_ARGUMENT
// begins with the file's name.
Result<EtcdSettings> ReadEtcdConfigFile(const std::string& path);

}  // namespace quorate::cli
