#include "cli/etcd_compat/etcd/etcd_help.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <utility>
#include <vector>

#include "base/etcd_version.h"
#include "base/version.h"
#include "cli/etcd_compat/etcd/etcd_options.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "node/config/config.h"

namespace quorate::cli {
namespace {

std::string ServeHelp(std::string_view flag) {
  const auto& specs = server::ServeFlagSpecs();
  const auto spec =
      std::find_if(specs.begin(), specs.end(), [&](const auto& candidate) { return candidate.name == flag; });
  if (spec == specs.end()) return {};
  const std::string unit(spec->unit);
  return std::string(spec->help) + (unit.empty() ? "" : "; default unit: " + unit);
}

std::string DescribeEtcdOption(const EtcdOption& option) {
  std::string text(option.help);
  if (option.effect == EtcdEffect::kIgnored) return "no effect: " + text;
  if (option.effect == EtcdEffect::kRefused) return "refused: " + text;
  if (option.effect == EtcdEffect::kTranslated) return text;
  return ServeHelp(option.serve_flag);
}

}  // namespace

std::string EtcdUsage() {
  return "Usage:\n\n"
         "  etcd [flags]\n    Run a member. This is Quorate, started with etcd's flags.\n\n"
         "  etcd --version\n    Print the version.\n\n"
         "  etcd -h | --help\n    List the flags.\n\n"
         "  etcd --config-file FILE\n    Read the settings from a YAML file, and ignore other flags and ETCD_ "
         "variables.\n";
}

std::string EtcdHelp() {
  std::string help;
  for (const EtcdOptionGroup& group : EtcdOptionGroups()) {
    help += "\n" + std::string(group.title) + ":\n";
    for (const EtcdOption& option : group.options) {
      help += "  --" + std::string(option.name) + " '" + std::string(option.default_value) + "'\n    " +
              DescribeEtcdOption(option) + "\n";
    }
  }
  return help +
         "\nOnly in Quorate:\n  --check-config\n    print the settings and the source of each, then exit\n"
         "  --dry-run\n    check whether the etcd member in --data-dir can be switched, then exit; etcd may be "
         "running\n";
}

std::string EtcdVersionText() {
#if defined(__aarch64__)
  constexpr char kArchitecture[] = "arm64";
#else
  constexpr char kArchitecture[] = "amd64";
#endif
  const std::string commit(Commit());
  const char* const chosen = std::getenv("QUORATE_ETCD_VERSION");
  return "etcd Version: " + std::string(chosen == nullptr || *chosen == '\0' ? kEtcdVersion : chosen) +
         "\nGit SHA: " + (commit.empty() ? "unknown" : commit) + "\nGo Version: none, this is Quorate " +
         std::string(Version()) + "\nGo OS/Arch: linux/" + kArchitecture + "\n";
}

std::string EtcdFlagsPage() {
  std::string page =
      "# etcd's flags\n\n"
      "This page lists every flag of etcd 3.4, 3.5 and 3.6, and what it does when Quorate is started as `etcd` or "
      "`quorate etcd`. [etcd.md](etcd.md) explains that mode. Parentheses name the versions of a flag that not all "
      "have.\n\n"
      "\"The same\" means that the flag works as in etcd, and that `quorate serve` has an equivalent flag. A flag that "
      "has no effect is accepted, and a warning is logged if its value is not etcd's default. A refused flag makes the "
      "server exit with status 1, and the error says what to do instead. Use environment variables for the settings "
      "that only Quorate has: `" +
      absl::StrJoin(QuorateOnlyVariables(), "`, `") + "` ([configure](configure.md)).\n";
  for (const EtcdOptionGroup& group : EtcdOptionGroups()) {
    page += "\n## " + std::string(group.title) + "\n\n| Flags | In Quorate |\n|---|---|\n";
    std::vector<std::pair<std::string, std::string>> rows;  // An effect, and all flags that have it.
    for (const EtcdOption& option : group.options) {
      const bool same = option.effect == EtcdEffect::kServeFlag;
      const std::string note(option.help.empty() ? "" : "; " + std::string(option.help));
      const std::string effect = same ? "the same" + note : DescribeEtcdOption(option);
      std::string flag = "`--" + std::string(option.name) + "`";
      if (option.versions != "3.4 3.5 3.6") flag += " (" + std::string(option.versions) + ")";
      const auto row = std::ranges::find(rows, effect, &std::pair<std::string, std::string>::first);
      if (row == rows.end()) {
        rows.emplace_back(effect, flag);
      } else {
        row->second += ", " + flag;
      }
    }
    for (const auto& [effect, flags] : rows)
      page.append("| ").append(flags).append(" | ").append(effect).append(" |\n");
  }
  return page;
}

}  // namespace quorate::cli
