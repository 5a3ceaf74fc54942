// Implements `quorate undo`: it finds the source of the old state, prints the plan, and reports the result.
#include <absl/strings/str_cat.h>

#include <CLI/CLI.hpp>
#include <csignal>

#include "backup/restore/progress.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/commands.h"
#include "cli/admin/history/history_reader.h"
#include "cli/common/connection_flags.h"
#include "cli/common/time_argument.h"
#include "env/posix/posix_clock.h"
#include "node/config/zoo_cfg.h"
#include "requests/request.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "undo/backup_source.h"
#include "undo/data_models.h"

namespace quorate::cli {
namespace {

struct UndoArguments : ConnectionArguments {
  undo::Options options;
  undo::BackupRequest source;
  std::string to, zookeeper, zookeeper_user, consul, token_file;
  ConnectionArguments port;  // For --zookeeper or --consul.
  bool yes = false, list = false;
};

struct DecisionText {
  const char* name;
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
    {"unreadable", "that you may not read. See --zookeeper-user."},
});

class UndoRun {
 public:
  UndoRun(UndoArguments arguments, client::EtcdClient& client) : arguments_(std::move(arguments)), client_(client) {}

  Status Run() {
    RETURN_IF_ERROR(ResolveTime());
    ASSIGN_OR_RETURN(const std::unique_ptr<undo::DataModel> model, OpenModel());
    ASSIGN_OR_RETURN(const std::string port_space, model->ReadSpaceId());
    if (!port_space.empty() && port_space != Hex(source_.space_id))
      return Status::FailedPrecondition(arguments_.port.endpoints +
                                        " serves another space than --endpoints and --space select");
    if (port_space.empty() && !is_etcd())
      Say("warning: " + arguments_.port.endpoints + " does not say which space it serves.");
    Revision target = 0;
    if (backup_.state != nullptr && !backup_.is_exact) {
      target = source_.revision.value_or(0);
      const bool overwrites = arguments_.options.revert_changed || arguments_.options.remove_created;
      if (overwrites && source_.wall_ns && !source_.revision)
        return Status::FailedPrecondition(
            "this could destroy writes from before that time: give --to-revision instead");
    }
    undo::Plan plan(arguments_.options, target, std::bind_front(&UndoRun::ListKey, this));
    if (arguments_.yes) RETURN_IF_ERROR(plan.KeepStepsIn(source_.scratch));
    RETURN_IF_ERROR(model->Compare(&plan));
    PrintPlan(plan);
    if (arguments_.yes && plan.writes() != 0) RETURN_IF_ERROR(Execute(plan, *model));
    if (plan.count(undo::Decision::kUnreadable) == 0) return Status::Ok();
    return Status::FailedPrecondition("some znodes could not be read, so the plan is incomplete");
  }

 private:
  bool is_etcd() const { return arguments_.zookeeper.empty() && arguments_.consul.empty(); }
  bool has_backup() const { return !source_.path.empty() || !source_.data_dir.empty(); }
  std::string Keys(std::uint64_t count) const {
    return absl::StrCat(count, arguments_.zookeeper.empty() ? " key" : " znode", count == 1 ? "" : "s");
  }
  void Say(const std::string& text) const {
    PrintLine(arguments_.json ? JsonObject().Add("note", Printable(text)).Line() : Printable(text));
    std::fflush(stdout);
  }

  // Reads no key, and returns the current revision. It fails if `revision` cannot be read.
  Result<Revision> ProbeRevision(Revision revision) {
    etcdserverpb::RangeRequest request = undo::RangeOf({arguments_.options.key}, revision);
    request.set_count_only(true);
    ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse response, client_.Range(request));
    return response.header().revision();
  }

  Result<Revision> RevisionAt(std::int64_t wall_ms) {
    Revision lowest = 0;
    ASSIGN_OR_RETURN(Revision highest, ProbeRevision(0));
    v1::HistoryRequest request;
    request.set_revision_at_ms(wall_ms);
    HistoryReader reader(client_, request);
    for (bool more = true; more;) {
      ASSIGN_OR_RETURN(const v1::HistoryResponse page, reader.NextPage());
      lowest = std::max(lowest, page.revision_min());
      highest = std::min(highest, page.revision_max());
      more = page.more();
    }
    if (lowest == highest) return lowest;
    if (lowest == 0)
      return Status::FailedPrecondition(
          absl::StrCat("the journal does not go back that far, so it lies between 1 and ", highest));
    // The bounds cross if a leader's clock has gone back.
    return Status::FailedPrecondition(absl::StrCat("the journal only shows that it lies between ",
                                                   std::min(lowest, highest), " and ", std::max(lowest, highest)));
  }

  Status ResolveTime() {
    if (!source_.wall_ns || !source_.space_name.empty()) return Status::Ok();  // Another cluster has other revisions.
    const std::string time = FormatLocalTime(NsToMs(*source_.wall_ns));
    const Result<Revision> revision = RevisionAt(NsToMs(*source_.wall_ns));
    if (revision.ok()) {
      source_.revision = *revision;
      Say(absl::StrCat(time, " stands for revision ", *revision, "."));
      return Status::Ok();
    }
    const bool needs_login = revision.status().code() == StatusCode::kInvalidArgument;
    if (IsAway(revision.status()) || needs_login) return revision.status();
    const std::string problem = "the revision at " + time + " is unknown: " + revision.status().message();
    if (!has_backup()) return Status::FailedPrecondition(problem + ". Choose one with --to-revision");
    Say("The backup's own times are used, because " + problem + ".");
    return Status::Ok();
  }

  Result<std::unique_ptr<undo::DataModel>> OpenModel() {
    const undo::Options& options = arguments_.options;
    if (is_etcd() && source_.revision && source_.space_name.empty()) {
      const Status readable = ProbeRevision(*source_.revision).status();
      if (readable.ok()) {
        Say(absl::StrCat("The source is the store's history at revision ", *source_.revision, "."));
        return undo::OpenEtcdKeys(options, client_, nullptr, *source_.revision);
      }
      if (!readable.message().ends_with("has been compacted")) return readable;
      if (!has_backup())
        return Status::OutOfRange("that revision has been compacted: choose a later one, or name a backup with --from");
    }
    RETURN_IF_ERROR(LoadBackup());
    coord::Machine& backup = backup_.state->machine();
    if (is_etcd()) return undo::OpenEtcdKeys(options, client_, &backup, backup_.revision);
    if (arguments_.consul.empty()) return undo::OpenZnodes(options, arguments_.port, backup);
    return undo::OpenConsulKeys(options, arguments_.port, arguments_.token_file, backup);
  }

  Status LoadBackup() {
    ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse members, client_.MemberList({}));
    source_.space_id = members.header().cluster_id();
    source_.uses_history = is_etcd();
    ASSIGN_OR_RETURN(backup_, undo::LoadBackupSource(source_));
    for (const std::string& reason : backup_.skipped) Say("warning: skipped " + reason);
    std::string text = "The source is " + backup_.path;
    if (backup_.created_ns != 0) {
      const std::uint64_t age_ns = std::max<std::int64_t>(env::PosixClock().WallNs() - backup_.created_ns, 0);
      absl::StrAppend(&text, " of ", FormatLocalTime(NsToMs(backup_.created_ns)), " (",
                      FormatGoDuration(age_ns - age_ns % kSecond), " old)");
    }
    if (!source_.data_dir.empty())
      text += (backup_.path.empty() ? "the log in " : ", brought forward by the log in ") + source_.data_dir;
    Say(absl::StrCat(text, ", at revision ", backup_.revision, "."));
    if (!backup_.is_exact)
      Say("warning: the values are those of the backup, and keys that were deleted on purpose since then come back "
          "too.");
    return Status::Ok();
  }

  void ListKey(undo::Decision decision, const std::string& key) {
    constexpr int kExamplesMax = 5;
    const char* const name = kDecisionTexts.at(static_cast<std::size_t>(decision)).name;
    const std::int64_t number = arguments_.list ? 0 : ++listed_[decision];
    if (arguments_.json) {
      PrintLine(JsonObject().Add("plan", name).AddBytes("key", key).Line());
    } else if (number <= kExamplesMax + 1) {
      std::printf("  %-10s  %s\n", name,
                  number <= kExamplesMax ? requests::EscapeText(key).c_str() : "... (--list shows all)");
    }
  }

  void PrintPlan(const undo::Plan& plan) const {
    for (const std::string& warning : plan.warnings()) Say(warning);
    for (std::size_t i = 0; i < kDecisionTexts.size(); ++i) {
      const std::uint64_t count = plan.count(static_cast<undo::Decision>(i));
      if (count != 0) Say(Keys(count) + " " + kDecisionTexts.at(i).summary);
    }
    if (plan.writes() == 0) {
      Say("There is nothing to do. Undo never restores data created after that point.");
      if (!arguments_.options.prefix) Say("Without --prefix, this concerns only one key.");
      if (is_etcd()) Say("These are etcd's keys. Znodes need --zookeeper, and Consul's keys --consul.");
    } else if (!arguments_.yes) {
      Say("Nothing was written. Add --yes to do it.");
    }
  }

  Status Execute(undo::Plan& plan, undo::DataModel& model) const {
    std::uint64_t written = 0;
    const Status finished = plan.Execute(model, [&](const undo::Step& step, const Status& result) {
      if (result.ok()) {
        ++written;
      } else if (arguments_.json) {
        PrintLine(JsonObject().Add("left", Printable(result.message())).AddBytes("key", step.item.key).Line());
      } else {
        Say("  left " + requests::EscapeText(step.item.key) + ": " + result.message());
      }
    });
    PrintLine(arguments_.json ? JsonObject().Add("written", written).Add("planned", plan.writes()).Line()
                              : absl::StrCat("Wrote ", written, " of ", Keys(plan.writes()), "."));
    if (!finished.ok()) {
      std::string advice = ". To finish, run the command again";
      if (source_.wall_ns && source_.revision)
        absl::StrAppend(&advice, ", with --to-revision ", *source_.revision, " instead of --to");
      if (finished.code() == StatusCode::kResourceExhausted && backup_.state == nullptr)
        advice += ". Compaction would remove the old values, so save a snapshot for --from before you make room";
      return {finished.code(), finished.message() + advice};
    }
    return written == plan.writes()
               ? Status::Ok()
               : Status::FailedPrecondition(Keys(plan.writes() - written) + " could not be written");
  }

  UndoArguments arguments_;
  undo::BackupRequest& source_ = arguments_.source;
  client::EtcdClient& client_;
  undo::BackupSource backup_;
  std::map<undo::Decision, std::int64_t> listed_;
};

Status CompleteUndoArguments(UndoArguments* arguments) {
  constexpr std::size_t kResponseBytesMax = 64 << 20;
  undo::BackupRequest& source = arguments->source;
  std::string& key = arguments->options.key;
  arguments->max_response_bytes = kResponseBytesMax;
  if (!source.data_dir.empty()) source.data_dir = server::zookeeper::MemberDirectoryOf(source.data_dir);
  if (!arguments->zookeeper.empty() && key.size() > 1 && key.ends_with('/')) key.pop_back();
  if (!arguments->consul.empty() && key.starts_with('/')) key.erase(0, 1);  // As Consul's own command line does.
  if (key.empty() && !arguments->options.prefix) return Status::InvalidArgument("KEY is empty");
  if (!arguments->to.empty()) {
    const std::int64_t now_ns = env::PosixClock().WallNs();
    ASSIGN_OR_RETURN(source.wall_ns, ParseRecentTime(arguments->to, now_ns));
    if (source.wall_ns > now_ns)
      return Status::InvalidArgument("--to lies in the future: it is " + FormatLocalTime(NsToMs(now_ns)) + " here");
  }
  if (!source.wall_ns && !source.revision && (source.path.empty() || !source.data_dir.empty()))
    return Status::InvalidArgument("say how far to go back, with --to or --to-revision. `quorate history` shows both");
  if (arguments->zookeeper.empty() && arguments->consul.empty()) return Status::Ok();
  if (source.path.empty() && source.data_dir.empty())
    return Status::InvalidArgument("znodes and Consul's keys have no history: name a backup with --from");
  if (!arguments->fence.force_reason.empty())
    return Status::InvalidArgument("--force-write works only for etcd's keys");
  for (const std::string& token : arguments->fence.tokens)
    arguments->options.fences.push_back(token.substr(token.rfind('=') + 1));
  return Status::Ok();
}

ConnectionArguments PortArguments(const CLI::App& command, const UndoArguments& arguments) {
  ConnectionArguments port;
  port.endpoints = arguments.zookeeper + arguments.consul;
  port.user = arguments.zookeeper_user;
  port.timeout_seconds = arguments.timeout_seconds;
  port.insecure_skip_verify = arguments.insecure_skip_verify;
  // --data-dir clears these in `arguments`, because the admin socket needs none.
  port.cacert = command.get_option("--cacert")->as<std::string>();
  port.cert = command.get_option("--cert")->as<std::string>();
  port.key = command.get_option("--key")->as<std::string>();
  return port;
}

int RunUndo(UndoArguments arguments) {
  if (const Status valid = CompleteUndoArguments(&arguments); !valid.ok()) return FailToRun("undo", valid.message());
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("undo", client.status().message());
  // The temporary copy of a backup must be removed in any case.
  CatchInterrupts();
  std::signal(SIGPIPE, SIG_IGN);
  const server::ProgressDisplay progress;
  const Status status = UndoRun(std::move(arguments), **client).Run();
  return status.ok() ? kExitGood : Fail("undo", status);
}

}  // namespace

void AddUndo(CLI::App& app, Action* action) {
  const auto arguments = std::make_shared<UndoArguments>();
  undo::Options& options = arguments->options;
  undo::BackupRequest& source = arguments->source;
  CLI::App& command = *app.add_subcommand("undo", "Bring back deleted keys or znodes, or revert changed ones.");
  command.add_option("KEY", options.key, "a key, or the path of a znode")->required();
  command.add_flag("--prefix", options.prefix, "select all keys that start with KEY, or the znode's subtree");
  CLI::Option* const to =
      command.add_option("--to", arguments->to, "the time to go back to, like 14:02, \"2026-11-25 14:02:11\" or 10m");
  to->type_name(kMomentType);
  command.add_option("--to-revision", source.revision, "the revision, zxid or Consul index to go back to")
      ->check(CLI::Range(Revision{1}, INT64_MAX))
      ->excludes(to);
  command.add_flag("--yes", arguments->yes, "make the writes, and do not only print the plan");
  command.add_flag("--list", arguments->list, "list every key of the plan");
  command.add_flag("--revert-changed", options.revert_changed, "also revert values, flags and ACLs that have changed");
  command.add_flag("--remove-created", options.remove_created, "also delete keys that were created since");
  command.add_flag("--restore-sequential", options.restore_sequential,
                   "also restore sequential znodes whose parent has lost its counter");
  CLI::Option* const from = command.add_option("--from", source.path, "a backup, or a folder of backups");
  CLI::Option* const log = command.add_option("--from-data-dir", source.data_dir,
                                              "a member's data directory, whose log brings the backup forward");
  command.add_option("--of", source.space_name, "take this space of the backup, even from another cluster")
      ->needs(from)
      ->excludes(log);
  command.add_option("--scratch", source.scratch, "temporary directory for the plan and the backup (default /tmp)");
  CLI::Option* const zookeeper = command.add_option("--zookeeper", arguments->zookeeper,
                                                    "undo znodes, through this ZooKeeper address of the space");
  command.add_option("--zookeeper-user", arguments->zookeeper_user, "NAME:PASSWORD for ZooKeeper's digest scheme")
      ->needs(zookeeper);
  CLI::Option* const consul =
      command.add_option("--consul", arguments->consul, "undo Consul's keys, through this Consul address of the space");
  consul->excludes(zookeeper);
  command.add_option("--token-file", arguments->token_file, "file with a Consul ACL token")->needs(consul);
  AddConnectionOptions(command, arguments.get());
  AddDataDirOption(command, arguments.get());
  AddFenceOptions(command, &arguments->fence);
  command.footer(
      "Makes ordinary conditional writes, and is not atomic. After an interruption, run it again.\n"
      "Znodes, Consul's keys and compacted history need a backup.\n"
      "Examples:\n"
      "  quorate undo /app/config --prefix --to 14:02 --yes\n"
      "  quorate undo /kafka --prefix --to 10m --from backups --zookeeper 127.0.0.1:2181");
  command.callback([&command, arguments, action] {
    arguments->port = PortArguments(command, *arguments);
    *action = [arguments] { return RunUndo(*arguments); };
  });
}

}  // namespace quorate::cli
