#include "agent/config/merged_settings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "base/spelling/closest_match.h"
#include "frontend/consul/text_util.h"
#include "toolkit/consul/definitions.h"

namespace quorate::cli::consul {
namespace {

using ValueKind = ConfigValue::Kind;

Status UnknownKeyError(const ConfigSource& source, std::size_t line, const std::string& path) {
  std::vector<std::string_view> known{"service", "services", "check", "checks"};
  for (const auto& entry : ConsulSettingTypes()) known.emplace_back(entry.first);
  const std::string nearest(ClosestMatch(path, known));
  const std::string hint = nearest == path ? "; write it as a block" : "; did you mean " + nearest + "?";
  return source.ErrorAt(line, "invalid config key " + path + (nearest.empty() ? "" : hint));
}

Status ExpectValueKind(const ConfigValue& value, ValueKind kind) {
  constexpr const char* kNames[] = {"null", "true or false", "a number", "a string", "a list", "a block"};
  if (value.kind == kind) return Status::Ok();
  return Status::InvalidArgument(std::string("expected ") + kNames[static_cast<std::size_t>(kind)] + ", but found " +
                                 kNames[static_cast<std::size_t>(value.kind)]);
}

// The parser bounds the depth of the recursion.
bool HasContent(const ConfigValue& value) {
  if (value.kind == ValueKind::kList || value.kind == ValueKind::kObject) {
    return std::ranges::any_of(value.children, HasContent);
  }
  return value.kind != ValueKind::kNull && !value.text.empty() && value.text != "false";
}

}  // namespace

Status MergedSettings::Store(SettingType type, const ConfigValue& value, Setting* setting) {
  if (type == SettingType::kOpaque) {
    setting->text = HasContent(value) ? "true" : "";  // Only IsOff reads this.
    return Status::Ok();
  }
  if (type == SettingType::kList) {
    RETURN_IF_ERROR(ExpectValueKind(value, ValueKind::kList));
    for (const ConfigValue& item : value.children) {
      if (item.kind == ValueKind::kNull) continue;
      RETURN_IF_ERROR(ExpectValueKind(item.Single(), ValueKind::kString));
      setting->list.push_back(item.Single().text);
    }
    return Status::Ok();
  }
  if (type == SettingType::kMap) {
    for (const ConfigValue& part : value.Parts()) {
      RETURN_IF_ERROR(ExpectValueKind(part, ValueKind::kObject));
      for (const ConfigValue& entry : part.children) {
        if (entry.kind != ValueKind::kNull) RETURN_IF_ERROR(ExpectValueKind(entry.Single(), ValueKind::kString));
        setting->map[entry.key] = entry.kind == ValueKind::kNull ? "" : entry.Single().text;
      }
    }
    return Status::Ok();
  }
  setting->text = value.Single().text;
  if (type == SettingType::kBool) return ExpectValueKind(value.Single(), ValueKind::kBool);
  const bool is_number = type == SettingType::kInteger || type == SettingType::kFloat;
  return ExpectValueKind(value.Single(), is_number ? ValueKind::kNumber : ValueKind::kString);
}

Status MergedSettings::Collect(const ConfigSource& source, const std::string& block, const ConfigValue& member,
                               SettingsByPath* settings) {
  const std::string path = block + coord::consul::Lower(member.key);
  const SettingTypes& types = ConsulSettingTypes();
  const auto known = types.find(path);
  // A key such as "ports.http" is not a path, although one key of `telemetry` does contain a dot.
  const std::size_t dot = path.find('.', block.size());
  if (known == types.end() || (dot != std::string::npos && types.contains(path.substr(0, dot))))
    return UnknownKeyError(source, member.line, path);
  if (member.kind == ValueKind::kNull) return Status::Ok();
  if (known->second != SettingType::kBlock) {
    Setting& setting = settings->try_emplace(path, Setting{path, source.Place(member.line)}).first->second;
    const Status status = Store(known->second, member, &setting);
    return status.ok() ? status : source.ErrorAt(member.line, path + ": " + status.message());
  }
  // Consul replaces this one block as a whole, so it resets the value of an earlier source.
  if (const std::string ttl = "dns_config.soa.min_ttl"; path == "dns_config.soa")
    settings->try_emplace(ttl, Setting{ttl, source.Place(member.line), "0"});
  for (const ConfigValue& part : member.Parts()) {
    const Status status = ExpectValueKind(part, ValueKind::kObject);
    if (!status.ok()) return source.ErrorAt(part.line, path + ": " + status.message());
    for (const ConfigValue& child : part.children) RETURN_IF_ERROR(Collect(source, path + ".", child, settings));
  }
  return Status::Ok();
}

Status MergedSettings::Merge(const ConfigSource& source, std::vector<std::string>* warnings) {
  SettingsByPath added;
  for (const ConfigValue& member : source.root.children) {
    if (DefinitionKindOf(member.key).empty()) RETURN_IF_ERROR(Collect(source, "", member, &added));
  }
  added.erase("watches");
  // Before Consul had `acl.enabled`, naming the authoritative datacenter enabled ACLs.
  if (const auto legacy = added.find("acl_datacenter"); legacy != added.end())
    added["acl.enabled"] = {legacy->first, legacy->second.place, "true"};
  for (const RenamedSetting& name : RenamedConsulSettings()) {
    const auto former = added.find(name.former);
    if (former == added.end()) continue;
    added.try_emplace(std::string(name.current), former->second);
    added.erase(former);
  }
  for (auto& [path, setting] : added) {
    Setting& merged = settings_[path];
    // Consul's versions disagree on which of two names wins.
    if (!merged.name.empty() && merged.name != setting.name && merged.text != setting.text)
      warnings->push_back(setting.place + ": " + setting.name + " overrides " + merged.name + " of " + merged.place);
    setting.list.insert(setting.list.begin(), merged.list.begin(), merged.list.end());
    setting.map.merge(merged.map);
    merged = std::move(setting);
  }
  return Status::Ok();
}

Status MergedSettings::ValidateDurations() {
  for (const auto& [path, setting] : settings_) {
    if (ConsulSettingTypes().at(path) != SettingType::kDuration) continue;
    const Status parsed = frontend::consul::ParseGoDuration(setting.text).status();
    if (!parsed.ok()) Fail(path, "is invalid: " + parsed.message());
  }
  return status_;
}

std::vector<std::string> MergedSettings::Revert(const MergedSettings& running,
                                                const std::function<bool(std::string_view)>& reloadable) {
  std::vector<std::string> names;
  for (const auto& [path, type] : ConsulSettingTypes()) {
    if (reloadable(path)) continue;
    const Setting before = running.Has(path) ? running.settings_.at(path) : Setting();
    const Setting after = Has(path) ? settings_.at(path) : Setting();
    const bool differs = before.text != after.text || before.list != after.list || before.map != after.map;
    if (differs && (before.read || after.read)) names.push_back(Has(path) ? after.name : before.name);
    settings_.erase(path);
    if (running.Has(path)) settings_[path] = before;
  }
  return names;
}

bool MergedSettings::IsOff(std::string_view path) const {
  const auto found = settings_.find(path);
  if (found == settings_.end() || !found->second.list.empty() || !found->second.map.empty()) return false;
  constexpr std::array<std::string_view, 5> kOffValues = {"", "false", "0", "0s", "-1"};
  return std::ranges::count(kOffValues, found->second.text) != 0;
}

bool MergedSettings::Has(std::string_view path) const {
  CHECK(ConsulSettingTypes().contains(path)) << path;
  return settings_.contains(path);
}

const MergedSettings::Setting* MergedSettings::Read(std::string_view path, SettingType type) {
  if (!Has(path)) return nullptr;
  CHECK(ConsulSettingTypes().find(path)->second == type) << path;
  Setting& setting = settings_.find(path)->second;
  setting.read = true;
  return &setting;
}

bool MergedSettings::Bool(std::string_view path, bool fallback) {
  const Setting* setting = Read(path, SettingType::kBool);
  return setting == nullptr ? fallback : setting->text == "true";
}

std::int64_t MergedSettings::Integer(std::string_view path, std::int64_t fallback) {
  const Setting* setting = Read(path, SettingType::kInteger);
  if (setting == nullptr) return fallback;
  double number = 0;  // Consul drops a fraction.
  std::from_chars(setting->text.data(), setting->text.data() + setting->text.size(), number);
  return static_cast<std::int64_t>(std::clamp(number, -9e18, 9e18));
}

std::uint64_t MergedSettings::Duration(std::string_view path, std::uint64_t fallback_ns) {
  const Setting* setting = Read(path, SettingType::kDuration);
  if (setting == nullptr) return fallback_ns;
  return std::max<std::int64_t>(*frontend::consul::ParseGoDuration(setting->text), 0);
}

std::string MergedSettings::Text(std::string_view path, const std::string& fallback) {
  const Setting* setting = Read(path, SettingType::kString);
  return setting == nullptr ? fallback : setting->text;
}

std::vector<std::string> MergedSettings::List(std::string_view path) {
  const Setting* setting = Read(path, SettingType::kList);
  return setting == nullptr ? std::vector<std::string>() : setting->list;
}

MergedSettings::StringMap MergedSettings::Map(std::string_view path) {
  const Setting* setting = Read(path, SettingType::kMap);
  return setting == nullptr ? StringMap() : setting->map;
}

void MergedSettings::Fail(std::string_view path, const std::string& reason) {
  if (!status_.ok()) return;
  const auto found = settings_.find(path);
  const std::string name =
      found == settings_.end() ? std::string(path) : found->second.place + ": " + found->second.name;
  status_ = Status::InvalidArgument(name + " " + reason);
}

MergedSettings::StringMap MergedSettings::UnreadNames() const {
  StringMap names;
  for (const auto& [path, setting] : settings_) {
    if (!setting.read) names[path] = setting.name;
  }
  return names;
}

}  // namespace quorate::cli::consul
