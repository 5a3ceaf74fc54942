// Lists the settings that Consul's configuration files may contain, from version 1.8 on. A setting is named by its
// path, such as "acl.tokens.agent". Any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

namespace quorate::cli::consul {

// kMap maps strings to strings. The content of a kOpaque setting is not validated, because it has no effect here.
enum class SettingType : std::uint8_t { kBlock, kBool, kInteger, kFloat, kString, kDuration, kList, kMap, kOpaque };

using SettingTypes = std::map<std::string, SettingType, std::less<>>;
// Includes the former names. Excludes the definitions of services and checks.
const SettingTypes& ConsulSettingTypes();

struct RenamedSetting {
  std::string_view former, current;
};
std::span<const RenamedSetting> RenamedConsulSettings();

bool PathStartsWithAny(std::string_view path, std::string_view comma_separated_prefixes);

}  // namespace quorate::cli::consul
