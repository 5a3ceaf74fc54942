// Lists every server flag of etcd 3.4, 3.5 and 3.6, and its effect in Quorate. This one table drives the parsing of the
// command line, the environment and the configuration file, as well as --help and docs/reference/etcd-flags.md. The
// table is immutable, and any thread may read it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli {

// The syntax of a flag's value, as etcd parses it.
enum class EtcdValueType {
  kText,
  kSwitch,   // A boolean, which needs no value.
  kCount,    // A non-negative integer.
  kInteger,  // May be negative.
  kTime,     // A duration such as "100ms".
  kUrls,     // A comma-separated list.
  kChoice,   // One of EtcdOption::choices.
};

enum class EtcdEffect {
  kServeFlag,   // Maps directly to EtcdOption::serve_flag of `quorate serve`.
  kTranslated,  // Handled by dedicated code, as for names, URLs and members.
  kIgnored,     // Accepted, with a warning if the value is not etcd's default.
  kRefused,     // Rejected unless the value is etcd's default.
};

struct EtcdOption {
  std::string_view name;
  std::string_view versions;  // The etcd versions that have the flag, such as "3.4 3.5 3.6".
  EtcdValueType type;
  std::string_view default_value;  // etcd's default.
  EtcdEffect effect;
  std::string_view serve_flag;  // For kServeFlag: the flag's name without leading dashes.
  std::string_view help;        // What the flag does, why it has no effect, or what to do instead.
  std::string_view choices{};   // For kChoice: the values, separated by spaces.
};

struct EtcdOptionGroup {
  std::string_view title;
  std::vector<EtcdOption> options;
};
const std::vector<EtcdOptionGroup>& EtcdOptionGroups();
// Returns the options of all groups.
const std::vector<EtcdOption>& EtcdOptions();
// Returns null if there is no such flag.
const EtcdOption* FindEtcdOption(std::string_view name);

// Returns INVALID_ARGUMENT, with the message that etcd would print, if `text` is not a valid value for `option`.
Status CheckEtcdValue(const EtcdOption& option, const std::string& text);

}  // namespace quorate::cli
