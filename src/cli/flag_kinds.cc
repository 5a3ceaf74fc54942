#include "cli/flag_kinds.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <string>
#include <string_view>

#include "base/quantities.h"
#include "cli/flag_facts.h"

namespace quorate::cli {
namespace {

using server::FlagKind;

struct Kind {
  FlagKind kind;
  std::string_view names;  // the first long name of each, or what an argument is called, a blank around each
};

// The flags of `serve` stand in server::ServeFlagSpecs.
constexpr Kind kKinds[] = {
    {FlagKind::kTime,
     " --timeout --dial-timeout --keepalive-time --keepalive-timeout --duration --patience --seconds --warmup --after "
     "--verify-wait --fault-at --ttl --wait --hold --backup-age --every --replace-after TTL "},
    {FlagKind::kSize, " --key-bytes --value-bytes --quota "},
    {FlagKind::kList,
     " --endpoints --to --across --peer --pids --ignore --servers --voters --on SERVERS ENDPOINT DESTINATION "},
    {FlagKind::kNumber,
     " --batch --bump-revision --conns --count --inflight --keys --leases --limit --nodes --page --rate --rev --rounds "
     "--spaces --accounts "
     "--to-revision --watches --writers --attempt --places --ticket --clients --locks --keep --if-version REVISION "
     "--copies --moves-at-once TOKEN "},
    {FlagKind::kText,
     " --cacert --cert --key --user --password --dest-cacert --dest-cert --dest-key --dest-user --dest-password "
     "--space --from-space --dest-space --commit "
     "--from-cacert --from-cert --from-key --from-user --from-password --new-user-password --config --consistency "
     "--node --node-meta --advertise --config-dir --token-file --from-token-file --default-token-file "
     "--dest-prefix --dir --etcd-wal-dir --fault-command --from-data-dir --history --id --lease --load --ops --order "
     "--prefix --sort-by --target --to-time --write-out END FILE KEY LEASE MEMBER NAME PROPOSAL RANGE_END ROLE SHELL "
     "--fence --force-write --who --owner --listen-probes --service-account --scratch --confirm --from --zone PREFIX "
     "--of --as TICKET "
     "TYPE VALUE --databases --password-file --why --listen --backups --from-dir PATH ID OUTCOME "}};

// As CLI11 reads numbers. What it writes into is an integer if `whole`.
std::string Seconds(std::string& text, bool whole) {
  const Result<std::uint64_t> time = ParseDuration(text, kNsPerSecond);
  if (!time.ok()) return time.status().message();
  if (*time % kNsPerSecond == 0) {
    text = std::to_string(*time / kNsPerSecond);
  } else if (whole) {
    return "\"" + text + "\" is not in whole seconds";
  } else {
    char number[64];
    std::snprintf(number, sizeof number, "%.9f", static_cast<double>(*time) / kNsPerSecond);
    text = number;
  }
  return {};
}

std::string Bytes(std::string& text) {
  const Result<std::uint64_t> bytes = ParseBytes(text);
  if (!bytes.ok()) return bytes.status().message();
  text = std::to_string(*bytes);
  return {};
}

// What comes from a file or a secret into the environment often has its last line's end with it.
std::string WithoutLineEnd(std::string& text) {
  while (text.ends_with('\n') || text.ends_with('\r')) text.pop_back();
  return {};
}

void ReadByKind(CLI::Option& option, FlagKind kind) {
  const bool one = option.get_items_expected_max() == 1 && option.nonpositional();
  if (one) option.multi_option_policy(CLI::MultiOptionPolicy::TakeLast);  // as etcd's own
  if (kind == FlagKind::kTime) {
    const bool whole = option.get_type_name().find("INT") != std::string::npos;
    option.transform(CLI::Validator([whole](std::string& text) { return Seconds(text, whole); }, ""));
    option.type_name("TIME");
  } else if (kind == FlagKind::kSize) {
    option.transform(CLI::Validator(Bytes, ""));
    option.type_name("SIZE");
  } else if (kind == FlagKind::kList && one) {
    option.join(',');
  } else if (kind == FlagKind::kText && !option.get_envname().empty()) {
    option.transform(CLI::Validator(WithoutLineEnd, ""));
  }
}

}  // namespace

std::optional<FlagKind> KindOf(const CLI::Option& option) {
  if (option.get_items_expected_max() == 0) return std::nullopt;
  // Not get_name(): what --help hides has none.
  const std::string name = option.get_lnames().empty() ? option.get_name(true) : "--" + option.get_lnames().front();
  for (const Kind& kind : kKinds) {
    if (kind.names.find(" " + name + " ") != std::string_view::npos) return kind.kind;
  }
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    if (name == "--" + std::string(spec.name)) return spec.kind;
  }
  return std::nullopt;
}

void ReadByKind(CLI::App& app) {
  const bool serves = IsServe(app);  // server::Validate reads its texts, those of --config among them
  for (CLI::Option* option : app.get_options()) {
    const std::optional<FlagKind> kind = KindOf(*option);
    const bool pairs = option->check_lname("zookeeper") || option->check_lname("consul") || option->check_lname("dns");
    if (kind) ReadByKind(*option, serves && !pairs ? FlagKind::kText : *kind);
  }
  for (CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) ReadByKind(*command);
}

}  // namespace quorate::cli
