// Flags parses and holds the flags of one command, following the rules of Go's pflag library. Flags may appear
// anywhere among the arguments, as `--name value`, `--name=value`, `-wjson` or `-w=json`. A switch needs no value, and
// "--" ends the flags.
//
// Each value is validated against its flag's type when it is set, so the getters return no errors. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli::etcdctl {

enum class FlagType { kSwitch, kText, kInt, kUint, kTime, kList };

struct Flag {
  std::string_view name;
  FlagType type;
  std::string_view default_value;
  std::string_view help;
  char shorthand = 0;
};

class Flags {
 public:
  explicit Flags(std::vector<Flag> definitions);

  // Appends the words that are not flags to `arguments`. Errors use pflag's messages. If `needs_letter` is true, a word
  // is a flag only if a letter follows its dashes, so that "-5" is an argument.
  Status Parse(const std::vector<std::string>& words, std::vector<std::string>* arguments, bool needs_letter = false);
  // Does what Parse does with the words that follow "--".
  void AddAfterSeparator(const std::vector<std::string>& words, std::vector<std::string>* arguments);
  // Validates and stores `value`. A list flag accumulates its values, and any other flag keeps the last one.
  Status Set(const Flag& flag, const std::string& value);

  const std::vector<Flag>& definitions() const { return definitions_; }
  std::optional<std::size_t> arguments_before_separator() const { return separator_; }  // Nullopt without "--".
  const Flag* Find(std::string_view name) const;
  const Flag* Find(char shorthand) const;

  // The getters require that the flag is defined and has the matching type. GetString works for every type.
  const std::string& GetString(std::string_view name) const;
  bool GetBool(std::string_view name) const;
  std::int64_t GetInt(std::string_view name) const;
  double GetSeconds(std::string_view name) const;
  bool IsSet(std::string_view name) const;  // True if set on the command line or by an environment variable.

 private:
  struct Value {
    std::string text;
    bool is_set = false;
  };

  Status ParseLong(const std::string& word, const std::vector<std::string>& words, std::size_t* next);
  Status ParseShort(const std::string& word, const std::vector<std::string>& words, std::size_t* next);

  std::vector<Flag> definitions_;
  std::map<std::string, Value, std::less<>> values_;
  std::optional<std::size_t> separator_;
};

}  // namespace quorate::cli::etcdctl
