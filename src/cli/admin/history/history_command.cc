// Implements `quorate history`, which shows who changed what.
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdlib>
#include <optional>
#include <sstream>
#include <vector>

#include "base/hex.h"
#include "base/prefix.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/commands.h"
#include "cli/admin/history/bursts.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/common/time_argument.h"
#include "client/retry.h"
#include "coord/changes/change_list.h"
#include "env/posix/posix_clock.h"
#include "requests/request.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/table.h"
#include "undo/data_models.h"
#include "undo/history_id.h"
#include "undo/history_reader.h"

namespace quorate::cli {
namespace {

using HistoryChange = v1::HistoryResponse::Change;
using HistoryPeriod = v1::HistoryResponse::Period;

struct HistoryArguments {
  v1::HistoryRequest request;
  std::string since, until;
  bool follow = false, list = false;
  const CLI::App* command = nullptr;
};

// docs/reference/journal.md lists them.
constexpr std::string_view kKinds =
    "key, znode, consul-key, node, service, check, query, acl-token, acl-policy, acl-role, acl-auth-method, "
    "acl-binding-rule, user, role, auth, lock, guard, member, space, cluster-settings, history, alarm, feature-level, "
    "transaction, other";

std::string SubjectText(const HistoryChange& change) {
  std::string text = change.key();
  if (!change.end().empty()) {
    const bool is_subtree = change.kind() == coord::kZnodeKind;
    const bool is_prefix = requests::UnescapeText(change.end()) == PrefixEnd(requests::UnescapeText(change.key()));
    if (!is_subtree && !is_prefix) text = "[" + text + ", " + change.end() + ")";
    absl::StrAppend(&text, " (", change.count(), is_subtree ? " znode" : " key", change.count() == 1 ? ")" : "s)");
  }
  if (change.operation() == "omitted")
    text = absl::StrCat(change.count(), " more changes of this request were not recorded");
  return change.detail().empty() ? text : text + (text.empty() ? "(" : " (") + change.detail() + ")";
}

std::string SubjectText(const Burst& burst) {
  if (burst.changes == 1) return SubjectText(burst.first);
  const std::string key = requests::EscapeText(burst.key);
  if (!burst.is_prefix) return absl::StrCat(key, " (", burst.changes, " times)");
  return absl::StrCat(key, "... (", burst.keys, burst.first.kind() == coord::kZnodeKind ? " znodes" : " keys",
                      burst.first.detail() == "undo" ? ", undo)" : ")");
}

// Returns the flags that make another command reach the same space, without any password.
std::vector<std::string> ConnectionFlagsOf(const CLI::App& command) {
  std::vector<std::string> words;
  for (const std::string flag : {"--endpoints", "--data-dir", "--space", "--cacert", "--cert", "--key", "--user"}) {
    const CLI::Option& option = *command.get_option(flag);
    if (option.count() == 0) continue;
    const auto value = option.as<std::string>();
    if (flag != "--user") {
      words.insert(words.end(), {flag, value});
    } else if (const char* exported = std::getenv(option.get_envname().c_str()); !exported || value != exported) {
      words.insert(words.end(), {flag, value.substr(0, value.find(':'))});
    }
  }
  if (command.count("--insecure-skip-tls-verify") > 0) words.emplace_back("--insecure-skip-tls-verify");
  return words;
}

std::string JsonTime(std::int64_t ms) {
  return ms <= 0 || ms > NsToMs(INT64_MAX) ? "" : FormatRfc3339Nano(MsToNs(ms));
}

class HistoryPrinter {
 public:
  HistoryPrinter(client::EtcdClient& client, bool json, bool merges, const std::string& key,
                 std::vector<std::string> connection_flags)
      : client_(client),
        json_(json),
        merges_(merges),
        connection_flags_(std::move(connection_flags)),
        bursts_(merges, key) {}

  void PrintChanges(const v1::HistoryResponse& page) {
    for (const HistoryChange& change : page.changes()) {
      if (json_) PrintJson(change);
      if (merges_ || !json_) bursts_.Add(change);
    }
    if (!merges_ || !page.more()) PrintBursts();

    for (const HistoryPeriod& period : page.periods()) AddPeriod(period);
    if (!page.versions().empty()) versions_ = page.versions();
    missing_ = {page.missing_members().begin(), page.missing_members().end()};
  }

  // The first call states all periods. Later calls, while following, state only what is new.
  void PrintCoverage() {
    if (!std::exchange(has_coverage_, true)) {
      if (!json_) PrintLine(has_changes_ ? "" : "No recorded change matches.");
      if (periods_.empty()) periods_.emplace_back().set_level("gap");
    }
    for (; printed_periods_ < periods_.size(); ++printed_periods_) PrintPeriod(periods_[printed_periods_]);
    if (std::exchange(printed_missing_, missing_) == missing_ || missing_.empty()) return;
    PrintLine(json_ ? JsonObject().Add("type", "missing").Add("members", missing_).Line()
                    : "warning: these members are down or not upgraded, and may have more: " +
                          Printable(absl::StrJoin(missing_, ", ")));
  }

  Status PrintVersions(const std::string& key) {
    constexpr std::size_t kShownValueBytes = 100;
    Table table({"REVISION", "VALUE"});
    std::vector<undo::KeyVersion> wanted;
    for (const v1::HistoryResponse::Version& version : versions_) {
      if (version.read_at() != 0) wanted.push_back({key, version.read_at()});
    }
    const std::vector<Result<std::optional<undo::Item>>> items = undo::ReadVersions(client_, wanted);
    auto next = items.begin();
    for (const v1::HistoryResponse::Version& version : versions_) {
      const Result<std::optional<undo::Item>> found = version.read_at() == 0 ? std::optional<undo::Item>() : *next++;
      if (found.status().code() == StatusCode::kOutOfRange) break;  // It was compacted meanwhile.
      RETURN_IF_ERROR(found.status());
      const bool deleted = !found->has_value();
      const std::string value = found->value_or(undo::Item()).value.value_or("");
      if (json_)
        PrintLine(JsonObject()
                      .Add("type", "version")
                      .Add("revision", version.revision())
                      .Add("deleted", deleted)
                      .AddBytes("value", value)
                      .Line());
      const std::string shown =
          Printable(value.substr(0, kShownValueBytes)) + (value.size() > kShownValueBytes ? "..." : "");
      table.Add({std::to_string(version.revision()), deleted ? "(deleted)" : shown});
    }
    if (!json_ && !versions_.empty()) std::printf("\nThe newest values that the store has:\n%s", table.Text().c_str());
    return Status::Ok();
  }

 private:
  void PrintBursts() {
    const std::vector<Burst> bursts = bursts_.Take();
    if (json_) {
      for (const Burst& burst : bursts) PrintJson(burst);
      return;
    }

    Table table({"TIME", "REVISION", "CALLER", "FROM", "CHANGE", "KEY"});
    const auto cell = [](const std::string& text) { return text.empty() ? "-" : Printable(text); };
    for (const Burst& burst : bursts) {
      const HistoryChange& first = burst.first;
      std::string revisions = std::to_string(first.revision());
      if (burst.last.revision() != first.revision()) absl::StrAppend(&revisions, "-", burst.last.revision());
      table.Add({FormatLocalTime(first.time_ms()), revisions, cell(first.caller()),
                 cell(requests::HostOf(first.address())), cell(first.operation() + " " + first.kind()),
                 cell(SubjectText(burst))});
    }

    std::istringstream rows(table.Text());
    std::string row;
    std::getline(rows, row);
    if (!bursts.empty() && !std::exchange(has_changes_, true)) PrintLine(row);
    for (const Burst& burst : bursts) {
      std::getline(rows, row);
      PrintLine(row);
      if (const std::string undo = UndoCommandFor(burst, connection_flags_); !undo.empty()) PrintLine("    " + undo);
    }
  }

  void PrintJson(const Burst& burst) const {
    const std::string undo = UndoCommandFor(burst, connection_flags_);
    if (undo.empty()) return;
    JsonObject line;
    line.Add("type", "burst").Add("first_revision", burst.first.revision()).Add("last_revision", burst.last.revision());
    PrintLine(line.Add("count", burst.keys).Add("undo", undo).Line());
  }

  static void PrintJson(const HistoryChange& change) {
    JsonObject line;
    line.Add("type", "change").Add("time", JsonTime(change.time_ms())).Add("index", change.index());
    line.Add("revision", change.revision()).Add("caller", change.caller()).Add("address", change.address());
    line.Add("operation", change.operation()).Add("kind", change.kind()).Add("key", change.key());
    PrintLine(line.Add("end", change.end()).Add("count", change.count()).Add("detail", change.detail()).Line());
  }

  void AddPeriod(const HistoryPeriod& period) {
    const bool continues = !periods_.empty() && periods_.back().level() == period.level() &&
                           std::ranges::equal(periods_.back().excluded(), period.excluded());
    const bool is_new_gap = period.level() == "gap" && printed_periods_ == periods_.size();
    if (!continues || is_new_gap) {
      const std::int64_t previous_ms = periods_.empty() ? 0 : periods_.back().until_ms();
      periods_.push_back(period);
      if (period.from_ms() == 0) periods_.back().set_from_ms(previous_ms);
    }
    periods_.back().set_last_index(period.last_index());
    if (period.until_ms() != 0) periods_.back().set_until_ms(period.until_ms());
  }

  void PrintPeriod(const HistoryPeriod& period) const {
    const std::vector<std::string> excluded(period.excluded().begin(), period.excluded().end());
    if (json_) {
      JsonObject line;
      line.Add("type", "period").Add("level", period.level()).Add("exclude", excluded);
      line.Add("from", JsonTime(period.from_ms())).Add("until", JsonTime(period.until_ms()));
      PrintLine(line.Add("first_index", period.first_index()).Add("last_index", period.last_index()).Line());
      return;
    }
    std::string text =
        period.level() == "all" ? "Recorded every write" : "Recorded deletions and administrative changes";
    if (period.level() == "gap") text = "GAP: no records";
    if (!excluded.empty()) text += " except below " + Printable(absl::StrJoin(excluded, ", "));
    if (period.from_ms() != 0) text += " from " + FormatLocalTime(period.from_ms());
    if (period.until_ms() != 0) text += " until " + FormatLocalTime(period.until_ms());
    if (period.last_index() == 0) {
      PrintLine(text + ", because no member that answered keeps a journal of this space (--journal).");
    } else {
      PrintLine(absl::StrCat(text, " (log entries ", period.first_index(), " to ", period.last_index(), ")."));
    }
  }

  client::EtcdClient& client_;
  const bool json_, merges_;
  const std::vector<std::string> connection_flags_;
  BurstCollector bursts_;
  bool has_changes_ = false, has_coverage_ = false;
  std::vector<HistoryPeriod> periods_;
  std::size_t printed_periods_ = 0;
  std::vector<std::string> missing_, printed_missing_;
  google::protobuf::RepeatedPtrField<v1::HistoryResponse::Version> versions_;
};

Status SetPeriod(const HistoryArguments& arguments, v1::HistoryRequest* request) {
  const std::int64_t now_ns = env::PosixClock().WallNs();
  BareTime until_day = BareTime::kToday;
  if (!arguments.since.empty()) {
    ASSIGN_OR_RETURN(const std::int64_t since_ns, ParseRecentTime(arguments.since, now_ns, BareTime::kLatestPast));
    if (since_ns > now_ns && !arguments.follow) return Status::InvalidArgument("--since lies in the future");
    request->set_since_ms(NsToMs(since_ns));

    // At 00:05, `--since 23:50 --until 23:58` lies wholly in yesterday.
    const Result<std::int64_t> today_ns = ParseRecentTime(arguments.since, now_ns, BareTime::kToday);
    if (!today_ns.ok() || *today_ns != since_ns) until_day = BareTime::kLatestPast;
  }
  if (arguments.until.empty()) return Status::Ok();

  ASSIGN_OR_RETURN(const std::int64_t until_ns, ParseRecentTime(arguments.until, now_ns, until_day));
  request->set_until_ms(NsToMs(until_ns));
  if (request->since_ms() <= request->until_ms()) return Status::Ok();
  return Status::InvalidArgument("--since lies after --until: they mean " + FormatLocalTime(request->since_ms()) +
                                 " and " + FormatLocalTime(request->until_ms()));
}

std::string CheckKind(const std::string& kind) {
  const std::vector<std::string_view> kinds = SplitList(kKinds);
  if (kind.empty() || std::ranges::count(kinds, kind) != 0) return {};
  return "there is no kind \"" + kind + "\"; the kinds are " + std::string(kKinds);
}

Status ShowHistory(const HistoryArguments& arguments, space::SpacesClient& client) {
  v1::HistoryRequest request = arguments.request;
  RETURN_IF_ERROR(SetPeriod(arguments, &request));
  request.set_caller(Printable(request.caller()));
  undo::HistoryReader reader(client.client(), request);
  const bool is_one_key = !request.key().empty() && !request.prefix();
  const bool merges = !arguments.list && !arguments.follow && !is_one_key;

  // The id is read first. If the space is restored in between, undo then refuses the commands.
  std::vector<std::string> flags = ConnectionFlagsOf(*arguments.command);
  ASSIGN_OR_RETURN(const std::optional<std::uint64_t> history,
                   undo::ReadHistoryId(client.client(), {.key = request.key()}));
  if (history && *history != 0) flags.insert(flags.begin(), {"--history-id", Hex(*history)});

  HistoryPrinter printer(client.client(), client.json(), merges, request.key(), std::move(flags));
  client::Retry follow({.pause = std::chrono::milliseconds(500)});
  for (bool is_following = false, was_ok = true;;) {
    const Result<v1::HistoryResponse> page = reader.NextPage();
    if (page.ok()) {
      printer.PrintChanges(*page);
      if (page->more()) continue;
      printer.PrintCoverage();
      if (!arguments.follow) return printer.PrintVersions(request.key());
    } else if (is_following && IsAway(page.status())) {
      if (was_ok) std::fprintf(stderr, "quorate history: %s; trying again\n", page.status().message().c_str());
    } else {
      return page.status();
    }
    is_following = true;
    was_ok = page.ok();
    if (std::fflush(stdout) != 0) return Status::Internal("cannot write to standard output");
    follow.Pause();
  }
}

}  // namespace

void AddHistory(CLI::App& app, Action* action) {
  const auto arguments = std::make_shared<HistoryArguments>();
  const auto run = [arguments](space::SpacesClient& client) { return ShowHistory(*arguments, client); };
  CLI::App& command = space::AddCommand(app, "history", "Show who deleted or changed something, and when.", action, run,
                                        space::CalledIn::kSelectedSpace);
  arguments->command = &command;
  v1::HistoryRequest& request = arguments->request;
  command.add_option("KEY", *request.mutable_key(), "a key, a znode, or the name of another object (default: all)");
  command.add_flag_callback(
      "--prefix", [&request] { request.set_prefix(true); }, "select all keys that start with KEY");
  command.add_option("--kind", *request.mutable_kind(), "only this kind of object: key, znode, consul-key, user, ...")
      ->check(CheckKind);
  command.add_option("--caller", *request.mutable_caller(), "only the changes by this caller");
  command.add_option("--since", arguments->since,
                     R"(only from this time on, like 14:02, "yesterday 23:58" or "10m ago")");
  command.add_option("--until", arguments->until, "only before this time");
  command.add_flag("--list", arguments->list, "list each change, and do not merge a caller's burst into one line");
  command.add_flag("-f,--follow", arguments->follow, "go on printing new changes");
  command.footer(
      "Needs root of the space. A time without a zone is local. Overwrites are recorded only\n"
      "with `quorate serve --journal all`. The command below a change plans its undo.\n"
      "Examples:\n"
      "  quorate history /app/config --prefix\n"
      "  quorate history --caller deploy --since 1h");
}

}  // namespace quorate::cli
