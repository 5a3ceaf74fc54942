// Parses the two formats of Consul's configuration files, JSON and HCL version 1, into the same tree. Any thread.
//
// The tree keeps every key in the order written, including repeated ones. An HCL block is a key whose value is an
// object. Each label of a block adds one level: `a "b" { c = 1 }` is the same as {"a": {"b": {"c": 1}}}.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli::consul {

inline constexpr std::size_t kConfigBytesMax = 8 << 20;
inline constexpr std::size_t kConfigDepthMax = 64;

struct ConfigValue {
  enum class Kind : std::uint8_t { kNull, kBool, kNumber, kString, kList, kObject };

  Kind kind = Kind::kNull;
  std::size_t line = 0;                    // Zero if the value does not come from a text.
  std::string key = {};                    // Set for the members of an object.
  std::string text = {};                   // The content of a string, or the JSON form of another scalar.
  std::vector<ConfigValue> children = {};  // The items of a list, or the members of an object.

  // Consul accepts a list of one item where it expects a single value. Returns that item, or else this value.
  const ConfigValue& Single() const;
  // A block may be written as one object or as a list of objects. Returns them, or nothing for null.
  std::span<const ConfigValue> Parts() const;
};

struct ConfigSource {
  std::string name;  // A file's path, or a description such as "the flags".
  ConfigValue root;  // An object.

  std::string Place(std::size_t line) const;  // Returns "NAME:LINE".
  Status ErrorAt(std::size_t line, const std::string& message) const;
};

enum class ConfigFormat : std::uint8_t { kUnknown, kJson, kHcl };
ConfigFormat FormatOfFileName(std::string_view path);

// These return INVALID_ARGUMENT with the name and the line. As in Consul, HCL text that starts with a brace is JSON
// that may have trailing commas. An empty text is valid.
Result<ConfigSource> ParseConfig(const std::string& name, std::string_view text, ConfigFormat format);
Result<ConfigSource> ReadConfigFile(const std::string& path, ConfigFormat format);  // Blocks.

// In JSON, Consul reads only the last of an object's equal keys. Removes the others from `value`, which is a part of
// `source`, and adds a warning for each.
void KeepLastOfEqualKeys(const ConfigSource& source, ConfigValue* value, std::vector<std::string>* warnings);

// Returns the sorted paths of the entries in `directory`. Blocks.
Result<std::vector<std::string>> ListConfigDirectory(const std::string& directory);

}  // namespace quorate::cli::consul
