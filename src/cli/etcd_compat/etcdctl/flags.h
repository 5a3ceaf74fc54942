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

enum class Kind { kSwitch, kText, kInt, kUint, kTime, kList };

struct Flag {
  std::string_view name;
  Kind kind;
  std::string_view value;  // unless another is given
  std::string_view help;
  char letter = 0;
};

class Flags {
 public:
  explicit Flags(std::vector<Flag> known);

  // What is no flag goes to `arguments`. The failure's words are pflag's.
  Status Parse(const std::vector<std::string>& words, std::vector<std::string>* arguments);
  Status Set(const Flag& flag, const std::string& value);

  const std::vector<Flag>& known() const { return known_; }
  const Flag* Find(std::string_view name) const;
  const Flag* Find(char letter) const;

  // REQUIRES a known name, and the kind.
  const std::string& Text(std::string_view name) const;
  bool Is(std::string_view name) const;
  std::int64_t Int(std::string_view name) const;
  double Seconds(std::string_view name) const;
  bool Given(std::string_view name) const;  // by a flag or a variable

 private:
  struct Value {
    std::string text;
    bool given = false;
  };

  Status ParseLong(const std::string& word, const std::vector<std::string>& words, std::size_t* next);
  Status ParseShort(const std::string& word, const std::vector<std::string>& words, std::size_t* next);

  std::vector<Flag> known_;
  std::map<std::string, Value, std::less<>> values_;
};

}  // namespace quorate::cli::etcdctl
