#include "cli/flag_kinds.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <string>
#include <string_view>

#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/common/connection_flags.h"
#include "cli/flag_info.h"
#include "toolkit/connection.h"

namespace quorate::cli {
namespace {

using server::FlagKind;

struct FlagsOfKind {
  FlagKind kind;
  std::string_view names;  // First long name of each flag, or name of each argument, with a space on both sides.
};

// The kinds of the `serve` flags are in server::ServeFlagSpecs.
constexpr FlagsOfKind kFlagsByKind[] = {
    {FlagKind::kTime,
     " --timeout --dial-timeout --keepalive-time --keepalive-timeout --duration --patience --seconds --warmup --after "
     "--verify-wait --fault-at --ttl --wait --hold --backup-age --every --replace-after --sync-interval "
     "--grace --keep-deleted "
     "--program-timeout --max-staleness --once-per --period-offset TTL "},
    {FlagKind::kSize, " --max-size --key-bytes --value-bytes --quota --bytes --jute-maxbuffer "},
    {FlagKind::kList,
     " --endpoints --to --across --peer --pids --ignore --servers --voters --on --listen-https --leader-zones SERVERS "
     "ENDPOINT "
     "DESTINATION "},
    {FlagKind::kNumber,
     " --batch --bump-revision --conns --count --inflight --keys --leases --limit --nodes --page --rate --rev --rounds "
     "--spaces --accounts --rows --requests --operations --warmup-operations --compact-every "
     "--to-revision --until-revision --watches --writers --attempt --places --ticket --clients --locks --keep "
     "--partitions --if-version --for-node --by --min-create-rev --max-create-rev --min-mod-rev --max-mod-rev REVISION "
     "--copies --moves-at-once --etcd-port --zookeeper-port --consul-port --dns-port --days TOKEN "},
    {FlagKind::kText,
     " --cacert --cert --key --user --password --dest-cacert --dest-cert --dest-key --dest-user --dest-password "
     "--space --from-space --dest-space --commit "
     "--from-cacert --from-cert --from-key --from-user --from-password --new-user-password --config --consistency "
     "--node --node-meta --advertise --config-dir --token-file --from-token-file --default-token-file "
     "--server-name --node-id --https-cert --https-key --https-client-ca --recursor "
     "--dest-prefix --dir --etcd-wal-dir --fault-command --from-data-dir --history --id --lease --load --ops --order "
     "--prefix --sort-by --target --to-time --write-out END FILE KEY LEASE MEMBER NAME PROPOSAL RANGE_END ROLE SHELL "
     "--fence --force-write --who --owner --listen-probes --service-account --scratch --confirm --from --zone PREFIX "
     "--of --as --out --role --trust TICKET SCENARIO USER ADDRESS --caller --address SPACE LEVEL "
     "--kind --since --until --zookeeper-user --cluster-id --adopt-cluster --recover-cluster "
     "TYPE VALUE --databases --password-file --why --listen --backups --from-dir PATH ID OUTCOME "
     "--from-backup --from-snapshot DIR --match --exclude --expect FOLDER --first-key --end-key --history-id "
     "--profile --backup --recovery-file --service JOIN_TOKEN "}};

// An empty value, as from an unset variable, would select other or more things than the script's author meant.
constexpr std::string_view kNeverEmpty =
    " --space --from-space --dest-space --prefix --dest-prefix --exclude --first-key --end-key --profile "
    "--backup SPACE MEMBER ";

// get_name() would return an empty name for an option that is hidden from --help.
bool IsAmong(const CLI::Option& option, std::string_view names) {
  const std::string name = option.get_lnames().empty() ? option.get_name(true) : "--" + option.get_lnames().front();
  return names.find(" " + name + " ") != std::string_view::npos;
}

// Rewrites a duration as a number of seconds that CLI11 can parse. `whole_seconds` means that the target variable is an
// integer. Returns an error message, or an empty string on success.
std::string ConvertToSeconds(std::string& text, bool whole_seconds) {
  const Result<std::uint64_t> time = ParseDuration(text, kSecond);
  if (!time.ok()) return time.status().message();
  if (*time % kSecond == 0) {
    text = std::to_string(*time / kSecond);
  } else if (whole_seconds) {
    return "\"" + text + "\" is not a whole number of seconds";
  } else {
    char number[64];
    std::snprintf(number, sizeof number, "%.9f", static_cast<double>(*time) / kSecond);
    text = number;
  }
  return {};
}

std::string ConvertToBytes(std::string& text) {
  const Result<std::uint64_t> bytes = ParseBytes(text);
  if (!bytes.ok()) return bytes.status().message();
  text = std::to_string(*bytes);
  return {};
}

// An environment variable that is filled from a file or a secret often ends with a newline.
std::string StripTrailingNewlines(std::string& text) {
  while (text.ends_with('\n') || text.ends_with('\r')) text.pop_back();
  return {};
}

void InstallFlagParsers(CLI::Option& option, FlagKind kind) {
  const bool single_value = option.get_items_expected_max() == 1 && option.nonpositional();
  if (single_value) option.multi_option_policy(CLI::MultiOptionPolicy::TakeLast);  // Same as etcd.
  if (IsAmong(option, kNeverEmpty))
    option.check([](const std::string& text) { return std::string(text.empty() ? "it is empty" : ""); });

  if (kind == FlagKind::kTime) {
    const bool whole_seconds = option.get_type_name().find("INT") != std::string::npos;
    option.transform(
        CLI::Validator([whole_seconds](std::string& text) { return ConvertToSeconds(text, whole_seconds); }, ""));
    option.type_name("TIME");
  } else if (kind == FlagKind::kSize) {
    option.transform(CLI::Validator(ConvertToBytes, ""));
    option.type_name("SIZE");
  } else if (kind == FlagKind::kList && single_value) {
    option.join(',');
  } else if (kind == FlagKind::kText && !option.get_envname().empty()) {
    option.transform(CLI::Validator(StripTrailingNewlines, ""));
  }
}

}  // namespace

std::optional<FlagKind> FlagKindOf(const CLI::Option& option) {
  if (option.get_items_expected_max() == 0) return std::nullopt;
  if (option.get_type_name() == kRetentionType || option.get_type_name() == kMomentType) return FlagKind::kText;
  for (const FlagsOfKind& kind : kFlagsByKind) {
    if (IsAmong(option, kind.names)) return kind.kind;
  }
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    if (IsAmong(option, " --" + std::string(spec.name) + " ")) return spec.kind;
  }
  return std::nullopt;
}

void InstallFlagParsers(CLI::App& app) {
  // server::Validate parses the `serve` values, including those from --config.
  const bool is_serve = IsServeCommand(app);
  for (CLI::Option* option : app.get_options()) {
    const std::optional<FlagKind> kind = FlagKindOf(*option);
    const bool is_key_value_list =
        option->check_lname("zookeeper") || option->check_lname("consul") || option->check_lname("dns");
    if (kind) InstallFlagParsers(*option, is_serve && !is_key_value_list ? FlagKind::kText : *kind);
  }
  for (CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) InstallFlagParsers(*command);
}

}  // namespace quorate::cli
