#include "cli/admin/history/undo_run.h"

#include <absl/container/flat_hash_set.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/hex.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/common/plan_printer.h"
#include "cli/common/time_argument.h"
#include "client/error_reasons.h"
#include "env/posix/posix_clock.h"
#include "requests/request.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "undo/backup_check.h"
#include "undo/history_id.h"
#include "undo/history_reader.h"

namespace quorate::cli {
namespace {

using undo::Decision;
using undo::RecordedChange;

struct DecisionText {
  const char* label;
  const char* summary;  // Follows the number of keys.
};

// In the order of undo::Decision.
constexpr auto kDecisionTexts = std::to_array<DecisionText>({
    {"restore", "to restore."},
    {"revert", "to revert."},
    {"remove", "to remove."},
    {"changed", "changed since, to leave. See --revert-changed."},
    {"created", "created since, to leave. See --remove-created."},
    {"session", "of a lease or a session, to leave."},
    {"sequential", "with a sequential name, to leave out with any children. See --restore-sequential."},
    {"unselected", "changed only by other callers or after the end, to leave."},
    {"later", "changed again after the selected change, to leave."},
    {"earlier", "deleted before that point, to leave."},
    {"younger", "created after that point and deleted again, to leave. To get those back, choose a later point."},
    {"again", "deleted more than once, to restore with the older value."},
    {"unreadable", "that you may not read. See --zookeeper-user."},
    {"missing", "that the source does not have. Use a newer backup, or add --from-data-dir."},
    {"outdated",
     "written after the backup, so the backup's content is too old. Add --from-data-dir and --revert-changed."},
    {"shared", "changed by another caller first, whose change would be lost. Choose a later point."},
    {"marked", "that Kubernetes has marked for deletion."},
});
static_assert(kDecisionTexts.size() == static_cast<std::size_t>(Decision::kTerminating) + 1);

class UndoRun {
 public:
  UndoRun(UndoArguments arguments, client::EtcdClient& client)
      : arguments_(std::move(arguments)),
        client_(client),
        printer_({.json = arguments_.json, .lists_all = arguments_.list, .shows_values = arguments_.diff}) {}

  Status Run() {
    ASSIGN_OR_RETURN(const PlanTarget target, DescribeTarget(arguments_, client_));
    printer_.Say(target.sentence);
    request_.space_id = target.space_id;

    RETURN_IF_ERROR(CheckHistory());
    RETURN_IF_ERROR(ResolveStart());
    RETURN_IF_ERROR(ResolveEnd());
    RETURN_IF_ERROR(OpenModel());
    RETURN_IF_ERROR(ReadJournal());

    undo::Plan plan(options_, source_, journal_ ? &*journal_ : nullptr, std::bind_front(&UndoRun::ListStep, this));
    if (arguments_.yes) RETURN_IF_ERROR(plan.KeepStepsIn(request_.scratch));
    RETURN_IF_ERROR(model_->Compare(&plan));
    RETURN_IF_ERROR(plan.AddWhatOnlyTheJournalKnows(*model_));
    PrintPlan(plan);

    RETURN_IF_ERROR(CheckTargetIsNotTheChange(plan));
    if (arguments_.yes && plan.writes() != 0) {
      RETURN_IF_ERROR(Execute(plan));
      RETURN_IF_ERROR(CheckRestoredKeysHaveStayed());
    }
    if (plan.failures() == 0) return Status::Ok();
    return Status::FailedPrecondition("the plan is incomplete: it cannot bring back " +
                                      arguments_.CountKeys(plan.failures()) + " of the selection");
  }

 private:
  bool has_backup() const { return !request_.path.empty() || !request_.data_dir.empty(); }
  bool is_of_another_cluster() const { return !request_.space_name.empty(); }  // It has other revisions.

  Status CheckHistory() {
    if (!arguments_.history_id && !has_backup()) return Status::Ok();
    ASSIGN_OR_RETURN(request_.history, undo::ReadHistoryId(client_, options_));
    if (!arguments_.history_id || arguments_.history_id == request_.history) return Status::Ok();
    if (!request_.history) return {StatusCode::kPermissionDenied, "--history-id needs the permission to watch KEY"};
    return Status::FailedPrecondition(
        "this command was printed for another history: for another space or cluster, or before a restore. Its "
        "revisions mean something else here, so run `quorate history` again");
  }

  // ---- The period

  // Reads no key, and returns the current revision. It fails if `revision` cannot be read.
  Result<Revision> ProbeRevision(Revision revision) {
    etcdserverpb::RangeRequest request = undo::RangeOf({options_.key}, revision);
    request.set_count_only(true);
    ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse response, client_.Range(request));
    return response.header().revision();
  }

  Result<bool> HasChangeAt(std::int64_t wall_ms) {
    v1::HistoryRequest request;
    request.set_since_ms(wall_ms);
    request.set_until_ms(wall_ms + 1);
    undo::HistoryReader reader(client_, request);
    for (bool more = true; more;) {
      ASSIGN_OR_RETURN(const v1::HistoryResponse page, reader.NextPage());
      if (!page.changes().empty()) return true;
      more = page.more();
    }
    return false;
  }

  // The journal knows the revision at each whole second. Within a second, it knows those of the recorded changes.
  // `is_end` asks for the revision after the changes of that millisecond, and otherwise for the one before them.
  Result<Revision> RevisionAt(std::int64_t wall_ms, bool is_end) {
    ASSIGN_OR_RETURN(const Revision current, ProbeRevision(0));
    ASSIGN_OR_RETURN(const bool is_time_of_change, HasChangeAt(wall_ms));
    const bool includes_change = is_end && is_time_of_change;
    ASSIGN_OR_RETURN(const undo::RevisionBounds bounds,
                     undo::RevisionBoundsAt(client_, wall_ms + (includes_change ? 1 : 0)));
    const Revision lowest = bounds.lowest, highest = std::min(current, bounds.highest);

    if (lowest == highest) return lowest;
    if (lowest < highest && is_time_of_change) return is_end ? lowest : highest;
    if (lowest == 0) {
      return Status::FailedPrecondition(
          absl::StrCat("the journal does not go back that far, so it lies between 1 and ", highest));
    }
    // The bounds cross if a leader's clock has gone back.
    return Status::FailedPrecondition(absl::StrCat("the journal only shows that it lies between ",
                                                   std::min(lowest, highest), " and ", std::max(lowest, highest)));
  }

  Status ResolveStart() {
    if (!request_.wall_ns || is_of_another_cluster()) return Status::Ok();
    const std::string time = FormatLocalTime(NsToMs(*request_.wall_ns));
    const Result<Revision> revision = RevisionAt(NsToMs(*request_.wall_ns), /*is_end=*/false);
    if (revision.ok()) {
      request_.revision = *revision;
      printer_.Say(absl::StrCat(time, " stands for revision ", *revision, "."));
      return Status::Ok();
    }

    const bool needs_login = revision.status().code() == StatusCode::kInvalidArgument;
    if (IsAway(revision.status()) || needs_login) return revision.status();
    const std::string problem = "the revision at " + time + " is unknown: " + revision.status().message();
    if (!has_backup() || options_.selects_changes() || arguments_.until_ns)
      return {StatusCode::kFailedPrecondition, problem + ". Choose one with --to-revision", revision.status().reason()};
    printer_.Say("The backup's own times are used, because " + problem + ".");
    return Status::Ok();
  }

  Status ResolveEnd() {
    if (arguments_.until_ns) {
      const std::string time = FormatLocalTime(NsToMs(*arguments_.until_ns));
      const Result<Revision> revision = RevisionAt(NsToMs(*arguments_.until_ns), /*is_end=*/true);
      if (!revision.ok()) {
        return client::Annotate("the revision at " + time + " is unknown: ", revision.status(),
                                ". Choose one with --until-revision");
      }
      options_.until = *revision;
      printer_.Say(absl::StrCat("The end, ", time, ", stands for revision ", *revision, "."));
    }
    if (options_.until >= request_.revision.value_or(0)) return Status::Ok();
    return Status::InvalidArgument("the end of the period lies before the point to go back to");
  }

  // ---- The sources

  Status OpenModel() {
    if (arguments_.is_etcd() && request_.revision && !is_of_another_cluster()) {
      const Revision revision = *request_.revision;
      Status readable = ProbeRevision(revision).status();
      if (readable.ok()) {
        printer_.Say(absl::StrCat("The source is the store's history at revision ", revision, "."));
        source_ = {revision, revision, /*has_all_keys=*/true};
        model_ = undo::OpenEtcdKeys(options_, client_, nullptr, revision);
        return Status::Ok();
      }
      if (readable.reason() != Reason::kCompacted) return readable;
      if (!has_backup())
        return Status::OutOfRange("that revision has been compacted: choose a later one, or name a backup with --from");
    }

    RETURN_IF_ERROR(LoadBackup());
    coord::Machine& backup = backup_.state->machine();
    if (arguments_.is_etcd()) {
      model_ = undo::OpenEtcdKeys(options_, client_, &backup, backup_.revision);
      return Status::Ok();
    }

    ASSIGN_OR_RETURN(model_, OpenOtherPort(arguments_, &backup));
    ASSIGN_OR_RETURN(const std::string port_space, model_->ReadSpaceId());
    const std::string& port = arguments_.port.endpoints;
    if (port_space.empty()) printer_.Say("warning: " + port + " does not say which space it serves.");
    if (port_space.empty() || port_space == Hex(request_.space_id)) return Status::Ok();
    return Status::FailedPrecondition(port + " serves another space than --endpoints and --space select");
  }

  Status LoadBackup() {
    request_.uses_history = arguments_.is_etcd();
    ASSIGN_OR_RETURN(backup_, undo::LoadBackupSource(request_));
    for (const std::string& reason : backup_.skipped) printer_.Say("warning: skipped " + reason);
    if (!is_of_another_cluster() && !backup_.is_of_history && !arguments_.same_cluster) {
      const Result<Revision> current = ProbeRevision(0);
      RETURN_IF_ERROR(
          undo::CheckBackupIsOfSpace(backup_, current.ok() ? std::optional(*current) : std::nullopt, client_));
    }

    std::string text = "The source is " + backup_.path;
    if (backup_.created_ns != 0) {
      const std::uint64_t age_ns = std::max<std::int64_t>(env::PosixClock().WallNs() - backup_.created_ns, 0);
      absl::StrAppend(&text, " of ", FormatLocalTime(NsToMs(backup_.created_ns)), " (",
                      FormatGoDuration(age_ns - age_ns % kSecond), " old)");
    }
    if (!request_.data_dir.empty())
      text += (backup_.path.empty() ? "the log in " : ", brought forward by the log in ") + request_.data_dir;
    printer_.Say(absl::StrCat(text, ", at revision ", backup_.revision, "."));

    source_ = {backup_.revision, backup_.revision, /*has_all_keys=*/backup_.is_exact};
    if (backup_.is_exact) return Status::Ok();
    source_.target = request_.revision.value_or(backup_.revision);
    printer_.Say(
        "warning: the values are those of the backup, and keys that were deleted on purpose since then may come back "
        "too.");
    if (!options_.overwrites() || !request_.wall_ns || request_.revision) return Status::Ok();
    return Status::FailedPrecondition("this could destroy writes from before that time: give --to-revision instead");
  }

  Status ReadJournal() {
    if (is_of_another_cluster()) return Status::Ok();
    Result<undo::RecordedChanges> read = undo::RecordedChanges::Read(client_, options_, source_.revision);
    std::string problem;
    if (!read.ok()) {
      problem = "the journal cannot be read (" + read.status().message() + ")";
    } else if (!read->HasAllDeletionsAfter(source_.target)) {
      problem = "the journal has a gap in that period, or excludes some of these keys";
    }

    // The store's own history shows when each key was deleted, but not by whom.
    const bool needs_journal = !options_.caller.empty() || (options_.selects_changes() && backup_.state != nullptr);
    if (needs_journal && !problem.empty())
      return Status::FailedPrecondition("the changes cannot be selected, because " + problem);
    if (!problem.empty()) printer_.Say("warning: " + problem + ", so undo cannot check that the plan is complete.");
    if (!read.ok()) return Status::Ok();

    if (!options_.caller.empty() && options_.overwrites() && !read->HasAllWritesAfter(source_.target)) {
      return Status::FailedPrecondition(
          "the journal does not show who overwrote keys in that period, which needs `quorate serve --journal all`. "
          "Leave out --caller, or undo only deletions");
    }
    journal_ = *std::move(read);
    if (options_.caller.empty() || std::ranges::count(journal_->all(), options_.caller, &RecordedChange::caller) != 0)
      return Status::Ok();
    return Status::NotFound("the journal has no change of these keys by " + options_.caller + " in that period");
  }

  // ---- The plan

  void ListStep(const undo::Step& step, const std::optional<undo::Item>& now) {
    printer_.ListStep(kDecisionTexts.at(static_cast<std::size_t>(step.decision)).label, step, now);
  }

  void PrintPlan(const undo::Plan& plan) const {
    for (const std::string& warning : plan.warnings()) printer_.Say(warning);
    for (std::size_t i = 0; i < kDecisionTexts.size(); ++i) {
      const std::uint64_t count = plan.count(static_cast<Decision>(i));
      if (count != 0) printer_.Say(arguments_.CountKeys(count) + " " + kDecisionTexts.at(i).summary);
    }

    if (plan.writes() != 0) {
      if (!arguments_.yes) printer_.Say("Nothing was written. Add --yes to do it.");
    } else if (plan.failures() == 0 && plan.count(Decision::kChanged) != 0) {
      printer_.Say("There is nothing to do without --revert-changed.");
    } else if (plan.failures() == 0) {
      printer_.Say("There is nothing to do. Undo never restores data created after that point.");
      if (!options_.prefix) printer_.Say("Without --prefix, this concerns only one key.");
      if (arguments_.is_etcd())
        printer_.Say("These are etcd's keys. Znodes need --zookeeper, and Consul's keys --consul.");
    }
  }

  // `quorate history` shows the revision that a change has made, and --to-revision names the one before it.
  Status CheckTargetIsNotTheChange(const undo::Plan& plan) const {
    if (!journal_ || request_.wall_ns || !request_.revision) return Status::Ok();
    const RecordedChange* newest = nullptr;
    for (const RecordedChange& change : journal_->all()) {
      const bool concerns_selection = !change.end.empty() || options_.Selects(change.key);
      if (concerns_selection && !change.is_by_undo && change.revision <= *request_.revision) newest = &change;
      if (concerns_selection && change.is_by_undo && change.revision > *request_.revision) return Status::Ok();
    }
    if (newest == nullptr || newest->revision != *request_.revision) return Status::Ok();

    const std::string advice =
        absl::StrCat("revision ", newest->revision, " is the result of a change to ", requests::EscapeText(newest->key),
                     ". To undo that change, use --to-revision ", newest->revision - 1);
    // A write at the target is usually just the last good one.
    const bool is_write = newest->type == RecordedChange::Type::kPut || newest->type == RecordedChange::Type::kCreate;
    const bool has_found_nothing = plan.writes() == 0 && plan.count(Decision::kChanged) == 0;
    if (!is_write && has_found_nothing) return Status::FailedPrecondition(advice);
    if (!is_write || has_found_nothing) printer_.Say("Note that " + advice + ".");
    return Status::Ok();
  }

  // ---- The writes

  Status Execute(undo::Plan& plan) {
    std::uint64_t written = 0;
    const Status finished = plan.Execute(*model_, [&](const undo::Step& step, const Status& result) {
      if (result.ok()) {
        ++written;
        if (journal_ && step.decision == Decision::kRestore) restored_.insert(std::hash<std::string>()(step.item.key));
      } else if (arguments_.json) {
        PrintLine(JsonObject().Add("left", Printable(result.message())).AddBytes("key", step.item.key).Line());
      } else {
        printer_.Say("  left " + requests::EscapeText(step.item.key) + ": " + result.message());
      }
    });
    PrintLine(arguments_.json ? JsonObject().Add("written", written).Add("planned", plan.writes()).Line()
                              : absl::StrCat("Wrote ", written, " of ", arguments_.CountKeys(plan.writes()), "."));

    if (!finished.ok()) {
      std::string advice = ". To finish, run the command again";
      if (request_.wall_ns && request_.revision)
        absl::StrAppend(&advice, ", with --to-revision ", *request_.revision, " instead of --to");
      if (finished.code() == StatusCode::kResourceExhausted && backup_.state == nullptr)
        advice += ". Compaction would remove the old values, so save a snapshot for --from before you make room";
      return client::Annotate("", finished, advice);
    }
    if (written == plan.writes()) return Status::Ok();
    return Status::FailedPrecondition(arguments_.CountKeys(plan.writes() - written) + " could not be written");
  }

  // The client that made the mistake may still be running. The keys are read again only if the journal suggests that.
  Status CheckRestoredKeysHaveStayed() {
    if (restored_.empty()) return Status::Ok();
    const Revision planned_at = journal_->all().empty() ? source_.revision : journal_->all().back().revision;
    const Result<undo::RecordedChanges> since = undo::RecordedChanges::Read(client_, options_, planned_at + 1);
    if (!since.ok()) {
      printer_.Say("warning: the result was not checked, because the journal cannot be read (" +
                   since.status().message() + ").");
      return Status::Ok();
    }
    const auto deletion = std::ranges::find_if(since->all(), [](const RecordedChange& change) {
      return change.type == RecordedChange::Type::kDelete && !change.is_by_undo;
    });
    if (deletion == since->all().end()) return Status::Ok();

    std::uint64_t gone = 0;
    const auto count_if_gone = [&](const undo::Step& step, const std::optional<undo::Item>& now) {
      if (now || restored_.erase(std::hash<std::string>()(step.item.key)) == 0) return;
      ++gone;
      printer_.ListKey("gone", step.item.key);
    };
    undo::Plan second_plan(options_, source_, &*journal_, count_if_gone);
    RETURN_IF_ERROR(model_->ReadSpaceId().status());  // For znodes, this makes the reads current.
    RETURN_IF_ERROR(model_->Compare(&second_plan));
    if (gone == 0) return Status::Ok();
    return Status::FailedPrecondition(arguments_.CountKeys(gone) + " came back and went again. " +
                                      Printable(deletion->caller) +
                                      " still deletes keys: stop that client, and run the command again");
  }

  UndoArguments arguments_;
  undo::Options& options_ = arguments_.options;
  undo::BackupRequest& request_ = arguments_.source;
  client::EtcdClient& client_;
  PlanPrinter printer_;
  undo::BackupSource backup_;
  undo::Source source_;
  std::unique_ptr<undo::DataModel> model_;
  std::optional<undo::RecordedChanges> journal_;
  absl::flat_hash_set<std::size_t> restored_;  // The hashes of the keys.
};

}  // namespace

Status RunUndo(UndoArguments arguments, client::EtcdClient& client) {
  return UndoRun(std::move(arguments), client).Run();
}

}  // namespace quorate::cli
