#include "cli/etcd_compat/etcd/etcd_check.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>

#include "backup/restore/rebuild_report.h"
#include "base/crash/crash_report.h"
#include "base/log.h"
#include "base/time_units.h"
#include "cli/etcd_compat/etcd/etcd_member.h"
#include "env/posix/os_random.h"
#include "monitor/health/finding.h"
#include "server/etcd_switch/key_comparison.h"
#include "server/etcd_switch/preflight.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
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
    if (name == server::etcd_switch::kTrustVariable || name == server::kAcceptLossVariable || name == kCrashLogVariable)
      continue;
    if (name == server::kAcceptIgnoredVariable) continue;
    const bool was_read = std::ranges::any_of(settings.origins, [&](const auto& one) { return one.second == name; });
    if (name.starts_with("QUORATE_") && !was_read && line != name + "=")
      PrintCheckWarning(name + " is not a setting of a member with etcd's flags, and is ignored");
  }
}

// The scratch folder holds all of the cluster's secrets, so an interrupt must not leave it behind.
Result<server::etcd_switch::DryRunReport> RunInterruptibly(const server::ServeConfig& config,
                                                           const std::string& scratch) {
  CatchInterrupts();
  auto report = std::async(std::launch::async, [&] { return server::etcd_switch::DryRun(config, scratch); });
  while (report.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready) {
    if (Interrupted() == 0) continue;
    std::error_code error;
    std::filesystem::remove_all(scratch, error);
    if (!error) std::_Exit(kExitCouldNotRun);
  }
  return report.get();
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
  using server::health::Concat;
  SetLogLevel(LogLevel::kWarn);
  for (const std::string& warning : member.warnings) PrintCheckWarning(warning);
  if (const Status valid = CheckAndDescribeMember(member.config).status(); !valid.ok())
    return FailToRun("etcd", valid.message());
  const char* const temporary = std::getenv("TMPDIR");
  const std::string scratch = Concat(temporary == nullptr || *temporary == '\0' ? "/tmp" : temporary,
                                     "/quorate-dry-run-", env::OsRandom().Next());
  const Result<server::etcd_switch::DryRunReport> report = RunInterruptibly(member.config, scratch);
  if (!report.ok()) {
    const bool concerns_scratch = report.status().message().find(scratch) != std::string::npos;
    return FailToRun("etcd", report.status().message() + (concerns_scratch ? ". Set TMPDIR to another folder" : ""));
  }
  const auto format = [](std::uint64_t bytes) { return server::health::FormatBytes(static_cast<std::int64_t>(bytes)); };
  std::string out = server::DescribeForDryRun(member.config.ignored_settings);
  const bool can_switch = report->verdict.ok() && out.empty();
  if (can_switch) out = "verdict: this member can be switched\n";
  if (!report->verdict.ok())
    out += Concat("verdict: this member CANNOT be switched: ", report->verdict.message(), "\n");
  if (report->needed_bytes != 0)
    out += Concat("disk space: ", format(report->needed_bytes), " needed, ", format(report->free_bytes), " free\n");
  if (report->pause_ns != 0) out += Concat("expected pause: about ", report->pause_ns / kSecond + 1, " s\n");
  if (std::fputs(out.c_str(), stdout) < 0) return kExitCouldNotRun;
  return can_switch ? kExitGood : kExitRefused;
}

}  // namespace quorate::cli
