// Implements `quorate history`, which shows who changed what.
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "base/prefix.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/commands.h"
#include "cli/admin/history/history_reader.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/common/time_argument.h"
#include "coord/changes/change_list.h"
#include "env/posix/posix_clock.h"
#include "requests/request.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/table.h"
#include "undo/data_models.h"

namespace quorate::cli {
namespace {

using HistoryChange = v1::HistoryResponse::Change;
using HistoryPeriod = v1::HistoryResponse::Period;

struct HistoryArguments {
  v1::HistoryRequest request;
  std::string since, until;
  bool follow = false;
};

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

std::string JsonTime(std::int64_t ms) {
  return ms <= 0 || ms > NsToMs(INT64_MAX) ? "" : FormatRfc3339Nano(MsToNs(ms));
}

class HistoryPrinter {
 public:
  HistoryPrinter(client::EtcdClient& client, bool json) : client_(client), json_(json) {}

  void PrintChanges(const v1::HistoryResponse& page) {
    Table table({"TIME", "REVISION", "CALLER", "FROM", "CHANGE", "KEY"});
    const auto cell = [](const std::string& text) { return text.empty() ? "-" : Printable(text); };
    for (const HistoryChange& change : page.changes()) {
      if (json_) {
        PrintJson(change);
        continue;
      }
      table.Add({FormatLocalTime(change.time_ms()), std::to_string(change.revision()), cell(change.caller()),
                 cell(requests::HostOf(change.address())), cell(change.operation() + " " + change.kind()),
                 cell(SubjectText(change))});
    }
    const std::string text = table.Text();
    if (!json_ && !page.changes().empty()) std::fputs(text.c_str() + (has_changes_ ? text.find('\n') + 1 : 0), stdout);
    has_changes_ = has_changes_ || !page.changes().empty();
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
    for (const v1::HistoryResponse::Version& version : versions_) {
      Result<etcdserverpb::RangeResponse> found = etcdserverpb::RangeResponse();
      if (version.read_at() != 0) found = client_.Range(undo::RangeOf({key}, version.read_at()));
      if (found.status().code() == StatusCode::kOutOfRange) break;  // It was compacted meanwhile.
      RETURN_IF_ERROR(found.status());
      const bool deleted = found->kvs().empty();
      const std::string value = deleted ? "" : found->kvs(0).value();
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
  const bool json_;
  bool has_changes_ = false, has_coverage_ = false;
  std::vector<HistoryPeriod> periods_;
  std::size_t printed_periods_ = 0;
  std::vector<std::string> missing_, printed_missing_;
  google::protobuf::RepeatedPtrField<v1::HistoryResponse::Version> versions_;
};

Result<std::int64_t> FilterTimeMs(const std::string& text) {
  if (text.empty()) return 0;
  ASSIGN_OR_RETURN(const std::int64_t wall_ns, ParseRecentTime(text, env::PosixClock().WallNs()));
  return NsToMs(wall_ns);
}

Status ShowHistory(const HistoryArguments& arguments, space::SpacesClient& client) {
  constexpr useconds_t kFollowIntervalUs = 500'000;
  v1::HistoryRequest request = arguments.request;
  ASSIGN_OR_RETURN(const std::int64_t since_ms, FilterTimeMs(arguments.since));
  ASSIGN_OR_RETURN(const std::int64_t until_ms, FilterTimeMs(arguments.until));
  if (until_ms != 0 && since_ms > until_ms) return Status::InvalidArgument("--since lies after --until");
  request.set_since_ms(since_ms);
  request.set_until_ms(until_ms);
  request.set_caller(Printable(request.caller()));
  HistoryReader reader(client.client(), request);
  HistoryPrinter printer(client.client(), client.json());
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
    ::usleep(kFollowIntervalUs);
  }
}

}  // namespace

void AddHistory(CLI::App& app, Action* action) {
  const auto arguments = std::make_shared<HistoryArguments>();
  const auto run = [arguments](space::SpacesClient& client) { return ShowHistory(*arguments, client); };
  CLI::App& command = space::AddCommand(app, "history", "Show who deleted or changed something, and when.", action, run,
                                        space::CalledIn::kSelectedSpace);
  v1::HistoryRequest& request = arguments->request;
  command.add_option("KEY", *request.mutable_key(), "a key, a znode, or the name of another object (default: all)");
  command.add_flag_callback(
      "--prefix", [&request] { request.set_prefix(true); }, "select all keys that start with KEY");
  command.add_option("--kind", *request.mutable_kind(), "only this kind of object: key, znode, consul-key, user, ...");
  command.add_option("--caller", *request.mutable_caller(), "only the changes by this caller");
  command.add_option("--since", arguments->since, "only from this time on, like 14:02, \"2026-11-25 14:02\" or 10m");
  command.add_option("--until", arguments->until, "only before this time");
  command.add_flag("-f,--follow", arguments->follow, "go on printing new changes");
  command.footer(
      "Needs root of the space. Times are local. Overwrites are recorded only with\n"
      "`quorate serve --journal all`. To take a change back, pass its time to `quorate undo`.\n"
      "Examples:\n"
      "  quorate history /app/config --prefix\n"
      "  quorate history --caller deploy --since 1h");
}

}  // namespace quorate::cli
