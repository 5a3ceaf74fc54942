// Registers `quorate undo`, and checks its flags.
#include <CLI/CLI.hpp>
#include <charconv>
#include <csignal>

#include "backup/restore/progress.h"
#include "base/time_units.h"
#include "cli/admin/commands.h"
#include "cli/admin/history/undo_run.h"
#include "cli/common/connection_flags.h"
#include "cli/common/time_argument.h"
#include "env/posix/posix_clock.h"
#include "node/config/zoo_cfg.h"
#include "requests/request.h"
#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

struct UndoFlags : UndoArguments {
  std::string to, until, history_text;
  bool escaped = false, allow_empty = false;
};

Result<std::optional<std::int64_t>> ParsePastTime(const char* flag, const std::string& text) {
  if (text.empty()) return std::optional<std::int64_t>();
  const std::int64_t now_ns = env::PosixClock().WallNs();
  ASSIGN_OR_RETURN(const std::int64_t wall_ns, ParseRecentTime(text, now_ns));
  if (wall_ns <= now_ns) return std::optional(wall_ns);

  // To guess at yesterday would undo a whole day for a time in the wrong zone.
  return Status::InvalidArgument(std::string(flag) + " lies in the future: it is " + FormatLocalTime(NsToMs(now_ns)) +
                                 " here. For an earlier day, write it like \"yesterday 23:58\"");
}

Result<std::uint64_t> ParseHistoryId(const std::string& text) {
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id, 16);
  if (error == std::errc() && end == text.data() + text.size()) return id;
  return Status::InvalidArgument("--history-id must be a hexadecimal number, as `quorate history` prints it");
}

Status CompleteUndoFlags(const CLI::App& command, UndoFlags* flags) {
  RETURN_IF_ERROR(CompleteDataPortArguments(command, "undo", flags));
  undo::BackupRequest& source = flags->source;
  undo::Options& options = flags->options;
  if (!source.data_dir.empty()) source.data_dir = server::zookeeper::MemberDirectoryOf(source.data_dir);
  if (options.key.empty() && !options.prefix) return Status::InvalidArgument("KEY is empty");
  if (options.key.empty() && options.overwrites() && flags->yes && !flags->allow_empty)
    return Status::InvalidArgument("KEY is empty. To overwrite or remove keys in the whole space, add --allow-empty");
  if (flags->escaped) {
    for (std::string* key : {&options.key, &options.first_key, &options.end_key}) *key = requests::UnescapeText(*key);
  }
  if (command.count("--history-id") > 0) {
    ASSIGN_OR_RETURN(flags->history_id, ParseHistoryId(flags->history_text));
  }
  options.caller = requests::UnescapeText(options.caller);  // As `quorate history` prints it.
  if (command.count("--caller") > 0 && options.caller.empty()) return Status::InvalidArgument("--caller is empty");

  ASSIGN_OR_RETURN(source.wall_ns, ParsePastTime("--to", flags->to));
  ASSIGN_OR_RETURN(flags->until_ns, ParsePastTime("--until", flags->until));
  if (command.count("--until") > 0 && !flags->until_ns) return Status::InvalidArgument("--until is empty");
  if (flags->until_ns && flags->until_ns < source.wall_ns) return Status::InvalidArgument("--until lies before --to");
  if (!source.wall_ns && !source.revision && (source.path.empty() || !source.data_dir.empty()))
    return Status::InvalidArgument("say how far to go back, with --to or --to-revision. `quorate history` shows both");

  if (!flags->is_etcd() && source.path.empty() && source.data_dir.empty())
    return Status::InvalidArgument("znodes and Consul's keys have no history: name a backup with --from");
  return Status::Ok();
}

int RunUndoCommand(const CLI::App& command, UndoFlags flags) {
  if (const Status valid = CompleteUndoFlags(command, &flags); !valid.ok()) return FailToRun("undo", valid.message());
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(flags);
  if (!client.ok()) return FailToRun("undo", client.status().message());

  // The temporary copy of a backup must be removed in any case.
  CatchInterrupts();
  std::signal(SIGPIPE, SIG_IGN);
  const server::ProgressDisplay progress;
  const Status status = RunUndo(static_cast<UndoArguments&&>(flags), **client);
  return status.ok() ? kExitGood : Fail("undo", status);
}

void AddSelectionOptions(CLI::App& command, UndoFlags* flags) {
  undo::Options& options = flags->options;
  command.add_option("KEY", options.key, "a key, or the path of a znode")->required();
  command.add_flag("--prefix", options.prefix, "select all keys that start with KEY, or the znode's subtree");
  command
      .add_option("--match", options.patterns, "only keys that match a pattern like '/app/*/config'; may be repeated")
      ->allow_extra_args(false);
  command.add_option("--exclude", options.excluded_patterns, "no keys that match this pattern; may be repeated")
      ->allow_extra_args(false);
  command.add_option("--first-key", options.first_key, "no keys that sort before this one");
  command.add_option("--end-key", options.end_key, "only keys that sort before this one");
  command.add_flag("--escaped", flags->escaped, R"(read \xHH in KEY, --first-key and --end-key as a byte)");
  command.add_flag("--allow-empty", flags->allow_empty, "let an empty KEY revert or remove keys in the whole space");

  CLI::Option* const to =
      command.add_option("--to", flags->to, R"(the time to go back to, like 14:02, "yesterday 23:58" or "10m ago")");
  to->type_name(kMomentType);
  command.add_option("--to-revision", flags->source.revision, "the revision, zxid or Consul index to go back to")
      ->check(CLI::Range(Revision{1}, INT64_MAX))
      ->excludes(to);
  CLI::Option* const until =
      command.add_option("--until", flags->until, "undo no change that was made after this time");
  command.add_option("--until-revision", options.until, "undo no change after this revision")
      ->check(CLI::Range(Revision{1}, INT64_MAX))
      ->excludes(until);
  command.add_option("--caller", options.caller, "undo only the changes by this caller, as the history names it");
  command.add_option("--history-id", flags->history_text, "fail unless the space still has the history with this id");
}

}  // namespace

void AddUndo(CLI::App& app, Action* action) {
  const auto flags = std::make_shared<UndoFlags>();
  undo::Options& options = flags->options;
  undo::BackupRequest& source = flags->source;
  CLI::App& command = *app.add_subcommand("undo", "Bring back deleted keys or znodes, or revert changed ones.");
  AddSelectionOptions(command, flags.get());

  command.add_flag("--yes", flags->yes, "make the writes, and do not only print the plan");
  command.add_flag("--list", flags->list, "list every key of the plan");
  command.add_flag("--diff", flags->diff, "show how each value would change");
  command.add_flag("--original-values", options.original_values,
                   "restore deleted keys with their values at that point, not with their last ones");
  command.add_flag("--revert-changed", options.revert_changed, "also revert values, flags and ACLs that have changed");
  command.add_flag("--remove-created", options.remove_created, "also delete keys that were created since");
  command.add_flag("--restore-sequential", options.restore_sequential,
                   "also restore sequential znodes whose parent has lost its counter");

  CLI::Option* const from = command.add_option("--from", source.path, "a backup, or a folder of backups");
  CLI::Option* const log = command.add_option("--from-data-dir", source.data_dir,
                                              "a member's data directory, whose log brings the backup forward");
  command.add_option("--of", source.space_name, "take this space of the backup, even from another cluster")
      ->needs(from)
      ->excludes(log, "--caller", "--until", "--until-revision");
  command.add_flag("--same-cluster", flags->same_cluster,
                   "use a source without a history id although it seems to come from another cluster");
  command.add_option("--scratch", source.scratch, "temporary directory for the plan and the backup (default /tmp)");
  AddDataPortOptions(command, flags.get());

  command.footer(
      "Makes ordinary conditional writes, and is not atomic. After an interruption, run it again.\n"
      "Znodes, Consul's keys and compacted history need a backup.\n"
      "Exits with 1 if the journal shows that a selected key does not come back.\n"
      "Examples:\n"
      "  quorate undo /app/config --prefix --to 14:02 --yes\n"
      "  quorate undo /app/ --prefix --to 14:02 --until 14:05 --caller deploy --diff\n"
      "  quorate undo /kafka --prefix --to 10m --from backups --zookeeper 127.0.0.1:2181");
  command.callback(
      [&command, flags, action] { *action = [&command, flags] { return RunUndoCommand(command, *flags); }; });
}

}  // namespace quorate::cli
