#include "node/process/ignored_setting.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/quantities.h"

namespace quorate::server {

void AddUnlessAccepted(IgnoredSetting setting, std::vector<IgnoredSetting>* settings) {
  const char* const accepted = std::getenv(kAcceptIgnoredVariable);
  if (accepted != nullptr && std::ranges::count(SplitList(accepted), setting.name) != 0) return;
  settings->push_back(std::move(setting));
}

std::string DescribeForDryRun(const std::vector<IgnoredSetting>& settings) {
  if (settings.empty()) return {};

  std::string text =
      "verdict: do NOT switch yet. Health, safety or access may depend on settings that have no effect:\n";
  std::string names;
  for (const IgnoredSetting& setting : settings) {
    text += "  " + setting.name + ": " + setting.consequence + "\n";
    names += (names.empty() ? "" : ",") + setting.name;
  }
  return text + "Remove them, or accept that by adding them to the variable: " + kAcceptIgnoredVariable + "=" + names +
         "\n";
}

}  // namespace quorate::server
