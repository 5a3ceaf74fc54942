// The flags of etcdctl's commands, read as the library pflag reads them: anywhere among the arguments, `--name value`,
// `--name=value`, `-wjson`, `-w=json`, switches without a value, and "--" before what is no flag.
//
// Called by program.cc; commands ask the values. Thread rule: one thread. Invariant: every value has been checked
// against its flag's kind, so that reading it cannot fail.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli::etcdctl {

enum class FlagType { kSwitch, kText, kInt, kUint, kTime, kList };

struct Flag {
  std::string_view name;
  FlagType type;
  std::string_view default_value;  // unless another is given
  std::string_view help;
  char shorthand = 0;
};

class Flags {
 public:
  explicit Flags(std::vector<Flag> definitions);

  // What is no flag goes to `arguments`. The failure's words are pflag's.
  Status Parse(const std::vector<std::string>& words, std::vector<std::string>* arguments);
  Status Set(const Flag& flag, const std::string& value);

  const std::vector<Flag>& definitions() const { return definitions_; }
  const Flag* Find(std::string_view name) const;
  const Flag* Find(char shorthand) const;

  // REQUIRES a known name, and the kind.
  const std::string& GetString(std::string_view name) const;
  bool GetBool(std::string_view name) const;
  std::int64_t GetInt(std::string_view name) const;
  double GetSeconds(std::string_view name) const;
  bool IsSet(std::string_view name) const;  // by a flag or a variable

 private:
  struct Value {
    std::string text;
    bool is_set = false;
  };

  Status ParseLong(const std::string& word, const std::vector<std::string>& words, std::size_t* next);
  Status ParseShort(const std::string& word, const std::vector<std::string>& words, std::size_t* next);

  std::vector<Flag> definitions_;
  std::map<std::string, Value, std::less<>> values_;
};

}  // namespace quorate::cli::etcdctl
