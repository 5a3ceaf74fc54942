// EtcdOptions: every flag that the servers of etcd 3.4, 3.5 and 3.6 know, and what it does here.
//
// The one list: the command line, the environment, the configuration file, --help and docs/reference/etcd-flags.md are
// all read from it. Thread rule: plain values.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli {

// How Go reads a flag's text.
enum class EtcdValueType {
  kText,
  kSwitch,   // needs no value
  kCount,    // not negative
  kInteger,  // may be negative
  kTime,     // "100ms"
  kUrls,     // separated by commas
  kChoice,   // one of EtcdOption::choices
};

enum class EtcdEffect {
  kServeFlag,   // it is the flag EtcdOption::serve of `quorate serve`
  kTranslated,  // names, addresses and members: member_config.cc
  kIgnored,     // taken, and told to have no effect when it is not etcd's default
  kRefused,     // refused when it is not etcd's default
};

struct EtcdOption {
  std::string_view name;
  std::string_view versions;  // "3.4 3.5 3.6": those that have it
  EtcdValueType type;
  std::string_view default_value;  // what etcd takes when it is not given
  EtcdEffect effect;
  std::string_view serve_flag;  // kSame: the flag without dashes
  std::string_view help;        // what it does, why it has no effect, or what to do instead
  std::string_view choices{};   // kChoice: separated by blanks
};

struct EtcdOptionGroup {
  std::string_view title;
  std::vector<EtcdOption> options;
};
const std::vector<EtcdOptionGroup>& EtcdOptionGroups();
// The options of all groups.
const std::vector<EtcdOption>& EtcdOptions();
// Null: no such flag.
const EtcdOption* FindEtcdOption(std::string_view name);

// INVALID_ARGUMENT: what Go says of such a text.
Status CheckEtcdValue(const EtcdOption& option, const std::string& text);

}  // namespace quorate::cli
