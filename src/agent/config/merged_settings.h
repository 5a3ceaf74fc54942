// MergedSettings holds the settings of all configuration sources under their current names, merged as Consul does: a
// later value replaces an earlier one, lists are concatenated, and maps are merged key by key. Not thread-safe.
//
// The class records which settings were read. The rest have no effect, so no second list of them has to be maintained.
// The accessors never fail. Callers report bad values with Fail, and check `status` once at the end.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/config/schema.h"
#include "base/result.h"
#include "toolkit/consul/config_tree.h"

namespace quorate::cli::consul {

class MergedSettings {
 public:
  using StringMap = std::map<std::string, std::string>;

  // Skips the definitions of services, checks and watches. Fails on an unknown key, and on a value of the wrong type.
  Status Merge(const ConfigSource& source, std::vector<std::string>* warnings);
  // Call after the last Merge. Like Consul, it does not validate a duration that a later one has replaced.
  Status ValidateDurations();
  // Gives each setting that is not `reloadable` the value that it has in `running`. Returns the names of the settings
  // that differed and that either side has read.
  std::vector<std::string> Revert(const MergedSettings& running,
                                  const std::function<bool(std::string_view)>& reloadable);

  // `path` must be a current name in schema.h. All but Has and IsOff mark the setting as read.
  bool Has(std::string_view path) const;
  bool IsOff(std::string_view path) const;  // The value is false or 0.
  bool Bool(std::string_view path, bool fallback = false);
  std::int64_t Integer(std::string_view path, std::int64_t fallback = 0);
  std::uint64_t Duration(std::string_view path, std::uint64_t fallback_ns = 0);  // Negative values read as zero.
  std::string Text(std::string_view path, const std::string& fallback = {});
  std::vector<std::string> List(std::string_view path);
  StringMap Map(std::string_view path);

  // Keeps the first error. The message starts with the place and name of the setting as the user wrote it.
  void Fail(std::string_view path, const std::string& reason);
  const Status& status() const { return status_; }
  StringMap UnreadNames() const;  // By path.

 private:
  struct Setting {
    std::string name, place;
    std::string text = {};
    std::vector<std::string> list = {};
    StringMap map = {};
    bool read = false;
  };
  using SettingsByPath = std::map<std::string, Setting, std::less<>>;

  static Status Collect(const ConfigSource& source, const std::string& block, const ConfigValue& member,
                        SettingsByPath* settings);
  static Status Store(SettingType type, const ConfigValue& value, Setting* setting);
  const Setting* Read(std::string_view path, SettingType type);

  SettingsByPath settings_;
  Status status_;
};

}  // namespace quorate::cli::consul
