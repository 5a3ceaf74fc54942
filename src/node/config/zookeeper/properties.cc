#include "node/config/zookeeper/properties.h"

#include <charconv>
#include <utility>

#include "base/quantities.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::string_view kSystemPrefix = "zookeeper.";

}  // namespace

void Properties::Set(std::string_view key, std::string_view text, std::string origin) {
  if (key.starts_with(kSystemPrefix)) key.remove_prefix(kSystemPrefix.size());
  values_[std::string(key)] = {std::string(Trim(text)), std::move(origin)};
}

void Properties::SetAll(std::string_view list, const std::string& origin) {
  std::string_view key;
  std::string text;
  for (const std::string_view part : SplitList(list)) {
    const std::size_t equals = part.find('=');
    if (equals != std::string_view::npos && part.find_first_of("abcdefghijklmnopqrstuvwxyz") < equals) {
      key = Trim(part.substr(0, equals));
      text = part.substr(equals + 1);
    } else if (key.empty()) {
      status_ = Status::InvalidArgument(origin + ": \"" + std::string(part) + "\" is not KEY=VALUE");
      return;
    } else {
      text.append(",").append(part);
    }
    Set(key, text, origin);
  }
}

std::optional<std::string> Properties::Take(std::string_view key) {
  const auto found = values_.find(key);
  if (found == values_.end()) return std::nullopt;
  found->second.consumed = true;
  return found->second.text;
}

void Properties::TakeNumber(std::string_view key, std::uint64_t min, std::uint64_t max, std::uint64_t* value) {
  const std::optional<std::string> text = Take(key);
  if (!text || *text == "-1") return;  // In ZooKeeper, -1 selects the default.
  const bool hexadecimal = text->starts_with("0x");
  const char* const end = text->data() + text->size();
  const auto parsed = std::from_chars(text->data() + (hexadecimal ? 2 : 0), end, *value, hexadecimal ? 16 : 10);
  if (parsed.ec == std::errc() && parsed.ptr == end && *value >= min && *value <= max) return;
  Refuse(key, "\"" + *text + "\" is not a number from " + std::to_string(min) + " to " + std::to_string(max));
}

void Properties::TakeBool(std::string_view key, bool* value) {
  const std::optional<std::string> text = Take(key);
  if (!text) return;
  const Result<bool> enabled = *text == "yes" || *text == "no" ? *text == "yes" : ParseBoolValue(*text);
  if (!enabled.ok()) return Refuse(key, enabled.status().message());
  *value = *enabled;
}

void Properties::Refuse(std::string_view key, const std::string& reason) {
  if (!status_.ok()) return;
  const auto found = values_.find(key);
  status_ = Status::InvalidArgument((found == values_.end() ? "" : found->second.origin + ": ") + std::string(key) +
                                    ": " + reason);
}

}  // namespace quorate::server::zookeeper
