#include "node/config/config_file.h"

#include <toml++/toml.h>

#include <algorithm>
#include <optional>
#include <sstream>
#include <utility>

#include "base/quantities.h"
#include "env/posix/text_file.h"
#include "node/config/config.h"

namespace quorate::server {
namespace {

Status ErrorAt(const std::string& path, const toml::source_region& where, const std::string& message) {
  return Status::InvalidArgument(path + ":" + std::to_string(where.begin.line) + ": " + message);
}

const FlagSpec* FindFlag(const std::string& key) {
  const auto& specs = ServeFlagSpecs();
  const auto found = std::find_if(specs.begin(), specs.end(), [&](const FlagSpec& spec) { return spec.name == key; });
  return found == specs.end() ? nullptr : &*found;
}

std::string FormatNumber(double number) {
  std::ostringstream text;
  text.precision(17);
  text << std::fixed << number;
  std::string digits = text.str();
  digits.erase(digits.find_last_not_of('0') + 1);
  if (digits.ends_with('.')) digits.pop_back();
  return digits;
}

std::optional<std::string> ToFlagValue(const toml::node& value);

// Returns false if `item` is an array or a table.
bool AppendListItem(const std::string& prefix, const toml::node& item, std::string* list) {
  const std::optional<std::string> text = item.is_value() ? ToFlagValue(item) : std::nullopt;
  if (text) list->append(list->empty() ? "" : ",").append(prefix).append(*text);
  return text.has_value();
}

// TOML reads the dotted key `acl.enabled = true` as a nested table. This turns it back into "acl.enabled=true".
bool AppendTableItems(const std::string& prefix, const toml::table& table, std::string* list) {
  for (const auto& [key, item] : table) {
    const std::string name = prefix + std::string(key.str());
    if (!(item.is_table() ? AppendTableItems(name + ".", *item.as_table(), list)
                          : AppendListItem(name + "=", item, list)))
      return false;
  }
  return true;
}

// Converts a TOML value to the text of a flag. An array becomes a comma-separated list. A table becomes a list of
// KEY=VALUE items, as in: initial-cluster = { n1 = "10.0.0.1:2380", n2 = "10.0.0.2:2380" }.
std::optional<std::string> ToFlagValue(const toml::node& value) {
  if (const auto* text = value.as_string()) return text->get();
  if (const auto* boolean = value.as_boolean()) return boolean->get() ? "true" : "false";
  if (const auto* number = value.as_integer()) return std::to_string(number->get());
  if (const auto* number = value.as_floating_point()) return FormatNumber(number->get());
  std::string list;
  if (const toml::array* const parts = value.as_array()) {
    for (const toml::node& part : *parts) {
      if (!AppendListItem("", part, &list)) return std::nullopt;
    }
    return list;
  }
  return value.is_table() && AppendTableItems("", *value.as_table(), &list) ? std::optional(list) : std::nullopt;
}

// Returns a hint if the line has an unquoted value, such as `name = n1` or `memory = 8GiB`, because the TOML parser's
// own message does not mention quotes. Returns an empty string for other errors.
std::string MissingQuotesHint(const std::string& text, toml::source_index line) {
  std::istringstream lines(text);
  std::string bad_line;
  for (toml::source_index i = 0; i < line; ++i) std::getline(lines, bad_line);
  const std::size_t equals = bad_line.find('=');
  if (equals == std::string::npos) return {};
  const std::string_view value = Trim(std::string_view(bad_line).substr(equals + 1, bad_line.find(" #") - equals - 1));
  if (value.empty() || value.find_first_of("\"'[]{}") != std::string_view::npos) return {};
  return "write the value in quotes: " + std::string(Trim(bad_line.substr(0, equals))) + " = \"" + std::string(value) +
         "\"";
}

}  // namespace

Result<std::map<std::string, std::string>> LoadConfigFile(const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(path));
  std::map<std::string, std::string> values;
  try {
    const toml::table file = toml::parse(text, path);
    for (const auto& [raw_key, value] : file) {
      std::string key(raw_key.str());
      std::replace(key.begin(), key.end(), '_', '-');
      const FlagSpec* const flag = FindFlag(key);
      if (flag == nullptr) {
        const std::string suggestion = SuggestFlag(key, "");
        return ErrorAt(path, value.source(),
                       "unknown key \"" + key + "\": " +
                           (suggestion.empty() ? "`quorate serve --example-config` shows them all" : suggestion));
      }
      std::optional<std::string> flag_value;
      if (!value.is_table() || flag->kind == FlagKind::kList) flag_value = ToFlagValue(value);
      if (!flag_value) return ErrorAt(path, value.source(), key + " must be a string, a number, true, false or a list");
      values[key] = *std::move(flag_value);
    }
  } catch (const toml::parse_error& error) {
    const std::string hint = MissingQuotesHint(text, error.source().begin.line);
    const std::string message = hint.empty() ? std::string(error.description()) : hint;
    return ErrorAt(path, error.source(),
                   message + (message.find("utf-8") == std::string::npos ? "" : ": save it as UTF-8"));
  }
  return values;
}

}  // namespace quorate::server
