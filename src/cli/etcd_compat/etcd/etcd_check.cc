#include "cli/etcd_compat/etcd/etcd_check.h"

#include <algorithm>
#include <cstdio>

#include "backup/restore/rebuild_report.h"
#include "base/crash/crash_report.h"
#include "cli/common/switch_dry_run.h"
#include "cli/etcd_compat/etcd/etcd_member.h"
#include "server/switching/key_comparison.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/settings.h"

namespace quorate::cli {
namespace {

void PrintCheckWarning(const std::string& warning) {
  std::fprintf(stderr, "quorate etcd: warning: %s\n", warning.c_str());
}

// This mode reads only a few of the variables of `quorate serve`, and ignores the others silently.
void WarnAboutUnreadVariables(const EtcdSettings& settings, const std::vector<std::string>& environment) {
  for (const std::string& line : environment) {
    const std::string name = line.substr(0, line.find('='));
    if (name == server::switching::kTrustVariable || name == server::kAcceptLossVariable || name == kCrashLogVariable)
      continue;
    if (name == server::kAcceptIgnoredVariable) continue;
    const bool was_read = std::ranges::any_of(settings.origins, [&](const auto& one) { return one.second == name; });
    if (name.starts_with("QUORATE_") && !was_read && line != name + "=")
      PrintCheckWarning(name + " is not a setting of a member with etcd's flags, and is ignored");
  }
}

}  // namespace

int CheckEtcdConfig(const EtcdArguments& arguments, const std::vector<std::string>& environment) {
  const Result<EtcdSettings> settings = GatherEtcdSettings(arguments, environment);
  if (!settings.ok()) return FailToRun("etcd", settings.status().message());
  const Result<EtcdMember> member = ConfigureEtcdMember(*settings);
  if (!member.ok()) return FailToRun("etcd", member.status().message());
  for (const std::string& warning : member->warnings) PrintCheckWarning(warning);
  WarnAboutUnreadVariables(*settings, environment);
  Result<std::string> out = CheckAndDescribeMember(member->config);
  if (!out.ok()) return FailToRun("etcd", out.status().message());
  *out += "\n";
  for (const auto* flags : {&settings->etcd_flags, &settings->quorate_flags}) {
    for (const auto& [name, value] : *flags)
      *out += LineWithOrigin(name + ": " + JsonString(value), settings->origins.at(name));
  }
  return std::fputs(out->c_str(), stdout) < 0 ? kExitCouldNotRun : kExitGood;
}

int DryRunSwitch(const EtcdMember& member) {
  for (const std::string& warning : member.warnings) PrintCheckWarning(warning);
  return DryRunInPlaceSwitch(member.config, "etcd", "member");
}

}  // namespace quorate::cli
