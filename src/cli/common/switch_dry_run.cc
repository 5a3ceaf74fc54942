#include "cli/common/switch_dry_run.h"

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>

#include "base/log.h"
#include "env/posix/os_random.h"
#include "monitor/health/finding.h"
#include "server/switching/preflight.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/output.h"
#include "toolkit/settings.h"

namespace quorate::cli {
namespace {

// The scratch folder holds all of the cluster's secrets, so an interrupt must not leave it behind.
Result<server::switching::DryRunReport> RunInterruptibly(const server::ServeConfig& config,
                                                         const std::string& scratch) {
  CatchInterrupts();
  auto report = std::async(std::launch::async, [&] { return server::switching::DryRun(config, scratch); });
  while (report.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready) {
    if (Interrupted() == 0) continue;
    std::error_code error;
    std::filesystem::remove_all(scratch, error);
    if (!error) std::_Exit(kExitCouldNotRun);
  }
  return report.get();
}

}  // namespace

int DryRunInPlaceSwitch(const server::ServeConfig& config, const char* command, const char* noun) {
  using server::health::Concat;
  SetLogLevel(LogLevel::kWarn);
  if (const Status valid = CheckAndDescribeMember(config).status(); !valid.ok())
    return FailToRun(command, valid.message());

  const char* const temporary = std::getenv("TMPDIR");
  const std::string scratch = Concat(temporary == nullptr || *temporary == '\0' ? "/tmp" : temporary,
                                     "/quorate-dry-run-", env::OsRandom().Next());
  Result<server::switching::DryRunReport> report = RunInterruptibly(config, scratch);
  if (!report.ok()) {
    const bool concerns_scratch = report.status().message().find(scratch) != std::string::npos;
    return FailToRun(command, report.status().message() + (concerns_scratch ? ". Set TMPDIR to another folder" : ""));
  }

  const auto format = [](std::uint64_t bytes) { return server::health::FormatBytes(static_cast<std::int64_t>(bytes)); };
  std::string out = server::DescribeForDryRun(config.ignored_settings);
  const bool can_switch = report->verdict.ok() && out.empty();
  if (can_switch) out = Concat("verdict: this ", noun, " can be switched\n");
  if (!report->verdict.ok())
    out += Concat("verdict: this ", noun, " CANNOT be switched: ", report->verdict.message(), "\n");
  if (report->needed_bytes != 0)
    out += Concat("disk space: ", format(report->needed_bytes), " needed, ", format(report->free_bytes), " free\n");
  for (server::RenewedClaim& claim : report->claims) claim.name = Printable(claim.name);
  if (report->pause_ns != 0) out += server::DescribePause(report->pause_ns, std::move(report->claims));

  if (std::fputs(out.c_str(), stdout) < 0) return kExitCouldNotRun;
  return can_switch ? kExitGood : kExitRefused;
}

}  // namespace quorate::cli
