#include "cli/admin/config/config_run.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "cli/common/plan_printer.h"
#include "cli/common/subprocess.h"
#include "client/error_reasons.h"
#include "frontend/json/scanner.h"
#include "requests/request.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "undo/folder_source.h"
#include "undo/history_id.h"

namespace quorate::cli {
namespace {

using undo::Decision;
using undo::Step;

// The most operations that etcd's API takes in one transaction by default.
constexpr std::size_t kStepsPerPart = 128;

const char* LabelOf(Decision decision) {
  switch (decision) {
    case Decision::kRestore:
      return "create";
    case Decision::kRevert:
      return "update";
    case Decision::kRemove:
      return "remove";
    case Decision::kSession:
      return "session";
    default:
      return "no file";
  }
}

// A folder outside a working copy must work without git.
bool IsInWorkingCopy(const std::string& directory) {
  std::error_code ignored;
  for (std::filesystem::path path = std::filesystem::canonical(directory, ignored);; path = path.parent_path()) {
    if (std::filesystem::is_regular_file(path / ".git", ignored) ||
        std::filesystem::exists(path / ".git/HEAD", ignored))
      return true;
    if (!path.has_relative_path()) return false;
  }
}

// Returns the paths that a git command prints about ignored files, or none outside a working copy.
Result<std::vector<std::string>> AskGit(const std::string& directory, const std::vector<std::string>& question,
                                        const std::string& input, int status_max) {
  if (!IsInWorkingCopy(directory)) return std::vector<std::string>();

  // In a hook, git's variables would name another directory. A repository's fsmonitor setting would run a program.
  std::vector<std::string> command{"env", "-u", "GIT_DIR", "-u", "GIT_WORK_TREE", "-u", "GIT_INDEX_FILE"};
  command.insert(command.end(), {"git", "-c", "core.fsmonitor=", "-C", directory});
  command.insert(command.end(), question.begin(), question.end());
  const Result<std::string> output = Subprocess::OutputOf(command, input, status_max);
  if (!output.ok()) {
    return Status::FailedPrecondition("git cannot say which files it ignores in " + directory + ": " +
                                      output.status().message() +
                                      ". Correct that. --include-ignored needs no git, but also uses ignored secrets");
  }
  std::vector<std::string> paths = absl::StrSplit(*output, '\0', absl::SkipEmpty());
  return paths;
}

Result<std::vector<std::string>> AskGitForIgnoredFiles(const std::string& directory) {
  return AskGit(directory, {"ls-files", "-z", "--others", "--ignored", "--exclude-standard"}, "", 0);
}

class ConfigRun {
 public:
  explicit ConfigRun(const ConfigArguments& arguments)
      : arguments_(arguments),
        printer_({.json = arguments.json, .lists_all = arguments.list, .shows_values = arguments.diff}) {}

  Status Pull() {
    RETURN_IF_ERROR(ReadBothSides(/*creates_folder=*/true));
    if (arguments_.prune && !source_->has_keys() && source_->has_files() && !arguments_.allow_empty)
      return Status::FailedPrecondition("there is no key below that prefix. To remove every file, add --allow-empty");
    ASSIGN_OR_RETURN(const undo::FolderSource::Pull pull, source_->PlanPull(arguments_.prune));

    if (!pull.unsaved.empty() && !arguments_.yes) {
      for (const std::string& path : pull.unsaved) printer_.ListKey("unsaved", path);
      return Status::FailedPrecondition(
          "the contents of these files may never have been applied, and would be lost. Nothing was written. "
          "`quorate config diff --include-ignored` shows them. To replace or remove them, add --yes");
    }

    for (const std::string& path : pull.stale) printer_.ListKey(arguments_.prune ? "remove" : "stale", path);
    for (const auto& [path, item] : pull.writes) printer_.ListKey("write", path);
    RETURN_IF_ERROR(source_->Execute(pull, arguments_.prune));

    printer_.Say(absl::StrCat("Files written: ", pull.writes.size(), ". Unchanged: ", pull.unchanged, "."));
    if (pull.stale.empty()) return Status::Ok();
    printer_.Say(absl::StrCat(
        arguments_.prune ? "Files removed: " : "Files that have no key, and that --prune removes: ", pull.stale.size(),
        "."));
    return Status::Ok();
  }

  // Returns true if the folder and the keys differ.
  Result<bool> Diff() {
    RETURN_IF_ERROR(ReadBothSides(/*creates_folder=*/false));
    ASSIGN_OR_RETURN(const bool differ, MakePlan());
    PrintDigest();
    return differ;
  }

  Status Apply() {
    RETURN_IF_ERROR(ReadBothSides(/*creates_folder=*/false));
    if (arguments_.prune && !source_->has_files() && source_->has_keys() && !arguments_.allow_empty)
      return Status::FailedPrecondition(
          "the folder has no files. To remove every key below the prefix, add --allow-empty");

    RETURN_IF_ERROR(MakePlan().status());
    if (!arguments_.expected_digest.empty() && arguments_.expected_digest != source_->Digest(writes_)) {
      return Status(StatusCode::kAborted,
                    "a key, a file or the space has changed since that digest was printed, or --prune differs. "
                    "Nothing was written");
    }
    if (held_keys_ != 0) {
      return Status::FailedPrecondition(
          "a lease, a session or a periodic job holds some of the folder's keys. Nothing was written");
    }
    if (!broken_keys_.empty() && !arguments_.allow_broken_json) {
      return Status::FailedPrecondition(
          "valid JSON would be replaced by broken JSON. Nothing was written. If you mean it, add --allow-broken-json");
    }
    if (!writes_.empty() && !arguments_.yes) {
      PrintDigest();
      printer_.Say("Nothing was written. Add --yes to do it.");
      return Status::Ok();
    }

    if (!writes_.empty()) RETURN_IF_ERROR(WritePlan());
    source_->MarkFiles();
    return Status::Ok();
  }

 private:
  Status WritePlan() {
    Status written = WriteInOneTransaction();
    if (written.code() == StatusCode::kOutOfRange && writes_.size() > 1) {
      if (arguments_.in_parts) return WriteInParts();
      return {written.code(), "the change does not fit into one transaction: " + written.message() +
                                  ". Nothing was written. With --in-parts it is split, and readers can see half of it"};
    }
    if (written.code() == StatusCode::kAborted)
      return {written.code(), "a key has changed since the plan was made. Nothing was written"};
    RETURN_IF_ERROR(written);
    PrintWritten(writes_.size(), " in one transaction.");
    return Status::Ok();
  }

  Status ReadBothSides(bool creates_folder) {
    if (!creates_folder) {
      ASSIGN_OR_RETURN(folder_, undo::Folder::Open(arguments_.folder, /*creates=*/false));
    }
    ASSIGN_OR_RETURN(store_, OpenConfigStore(arguments_));
    printer_.Say(store_.description);
    ASSIGN_OR_RETURN(std::vector<undo::Item> keys, store_.model->List());
    if (creates_folder) {
      ASSIGN_OR_RETURN(folder_, undo::Folder::Open(arguments_.folder, /*creates=*/true));
    }

    for (const undo::Item& item : keys) {
      if (creates_folder && item.is_claim) printer_.ListKey("claim", item.key);
    }

    ASSIGN_OR_RETURN(undo::Folder::Contents contents,
                     folder_->ReadAll(arguments_.include_ignored ? nullptr : AskGitForIgnoredFiles));
    ASSIGN_OR_RETURN(
        undo::FolderSource source,
        undo::FolderSource::Make(arguments_.options, *folder_, std::move(contents), store_.space_id, std::move(keys)));
    source_.emplace(std::move(source));
    return creates_folder || arguments_.include_ignored ? Status::Ok() : IgnoreAbsentFiles();
  }

  // A fresh checkout lacks the files that git ignores. That must not make their keys look deleted.
  Status IgnoreAbsentFiles() {
    constexpr std::string_view kHere = "./";  // It keeps git from reading a leading colon as an instruction.
    constexpr int kStatusIfNoneIsIgnored = 1;
    std::string paths;
    for (const std::string& path : source_->PathsOfKeysWithoutFile()) paths.append(kHere).append(path).push_back('\0');
    if (paths.empty()) return Status::Ok();

    ASSIGN_OR_RETURN(
        const std::vector<std::string> ignored,
        AskGit(arguments_.folder, {"check-ignore", "-z", "--stdin", "--no-index"}, paths, kStatusIfNoneIsIgnored));
    for (const std::string& path : ignored) source_->Ignore(path.substr(kHere.size()));
    return Status::Ok();
  }

  // Prints the plan, and returns true if it has found a difference.
  Result<bool> MakePlan() {
    for (const std::string& path : source_->ignored_paths()) printer_.ListKey("ignored", path);
    if (source_->has_only_ignored_files() && !arguments_.allow_empty)
      return Status::FailedPrecondition("the folder's files are all ignored. To use them, add --include-ignored");

    undo::Plan plan(arguments_.options, {}, nullptr, [this](const Step& step, const std::optional<undo::Item>& now) {
      printer_.ListStep(LabelOf(step.decision), step, now);
      if (undo::IsWrite(step.decision)) writes_.push_back(step);
      const bool is_replaced = step.decision == Decision::kRevert && now.has_value();
      if (is_replaced && BreaksJson(now->value.value_or(""), step.item.value.value_or("")))
        broken_keys_.push_back(step.item.key);
    });
    RETURN_IF_ERROR(source_->Compare(&plan));
    for (const std::string& key : broken_keys_) printer_.ListKey("bad JSON", key);
    held_keys_ = plan.count(Decision::kSession);

    constexpr std::pair<Decision, const char*> kSummaries[] = {
        {Decision::kRestore, " to create."},
        {Decision::kRevert, " to update."},
        {Decision::kRemove, " to remove."},
        {Decision::kCreated, " without a file, which only --prune removes."},
        {Decision::kSession, " of a lease, a session or a periodic job, which cannot be written."}};
    bool differ = false;
    for (const auto& [decision, summary] : kSummaries) {
      if (plan.count(decision) == 0) continue;
      differ = true;
      printer_.Say(arguments_.CountKeys(plan.count(decision)) + summary);
    }
    if (!differ) printer_.Say("The keys are equal to the files.");
    return differ;
  }

  void PrintDigest() const {
    const std::string digest = source_->Digest(writes_);
    PrintLine(arguments_.json ? JsonObject().Add("digest", digest).Line() : "Digest: " + digest);
  }

  void PrintWritten(std::uint64_t count, const char* how) const {
    PrintLine(arguments_.json ? JsonObject().Add("written", count).Add("planned", std::uint64_t{writes_.size()}).Line()
                              : "Wrote " + arguments_.CountKeys(count) + how);
  }

  // With --expect, the keys that are not written should be unchanged too, right up to the write. The transaction
  // checks as much of that as fits into it.
  Status WriteInOneTransaction() {
    if (!arguments_.expected_digest.empty()) {
      std::vector<Step> with_conditions = source_->ConditionsBeside(writes_);
      with_conditions.insert(with_conditions.end(), writes_.begin(), writes_.end());
      for (const std::vector<Step>* steps : {&with_conditions, &writes_}) {
        if (steps != &writes_ && steps->size() >= kStepsPerPart) continue;
        Status written = store_.model->WriteAtomically(*steps, /*forbids_new_keys=*/true);
        if (written.code() != StatusCode::kOutOfRange) return written;
      }
    }
    return store_.model->WriteAtomically(writes_, /*forbids_new_keys=*/false);
  }

  Status WriteInParts() {
    std::size_t done = 0;
    Status status;
    for (std::size_t part_steps = kStepsPerPart; done < writes_.size() && status.ok();) {
      const std::span<const Step> part = std::span(writes_).subspan(done, std::min(part_steps, writes_.size() - done));
      status = store_.model->WriteAtomically(part, /*forbids_new_keys=*/false);
      if (status.ok()) {
        done += part.size();
        part_steps = std::min(kStepsPerPart, part_steps + 1);
      } else if (status.code() == StatusCode::kOutOfRange && part.size() > 1) {
        part_steps = part.size() / 2;
        status = Status::Ok();
      }
    }

    PrintWritten(done, " in several transactions.");
    if (status.ok()) return status;
    return client::Annotate(
        "the part that begins with " + requests::EscapeText(writes_[done].item.key) + " has failed: ", status,
        ". The configuration is incomplete until you apply it again");
  }

  const ConfigArguments& arguments_;
  PlanPrinter printer_;
  ConfigStore store_;
  std::unique_ptr<undo::Folder> folder_;
  std::optional<undo::FolderSource> source_;
  std::vector<Step> writes_;
  std::vector<std::string> broken_keys_;  // Their JSON is valid, and that of their files is not.
  std::uint64_t held_keys_ = 0;
};

}  // namespace

Result<ConfigStore> OpenConfigStore(const ConfigArguments& arguments) {
  ConfigStore store;
  // The other ports select their space themselves. Only etcd's port can confirm that it is the one that was named.
  if (arguments.is_etcd() || !arguments.space.empty()) {
    ASSIGN_OR_RETURN(store.client, MakeClient(arguments));
    ASSIGN_OR_RETURN(const PlanTarget target, DescribeTarget(arguments, *store.client));
    store.space_id = Hex(target.space_id);
    store.description = target.sentence;
  }
  if (arguments.is_etcd()) {
    ASSIGN_OR_RETURN(const std::optional<std::uint64_t> history, undo::ReadHistoryId(*store.client, arguments.options));
    if (history && *history != 0) store.space_id += "/" + Hex(*history);
    store.model = undo::OpenEtcdKeys(arguments.options, *store.client, nullptr, 0);
    return store;
  }

  ASSIGN_OR_RETURN(store.model, OpenOtherPort(arguments, nullptr));
  ASSIGN_OR_RETURN(const std::string port_space, store.model->ReadSpaceId());
  const std::string& port = arguments.port.endpoints;
  if (store.client != nullptr && port_space != store.space_id)
    return Status::FailedPrecondition(port + " serves another space than --endpoints and --space select");
  store.space_id = port_space;
  if (store.client == nullptr) {
    store.description = "This concerns the cluster at " + port + ", and the space of that port" +
                        (port_space.empty() ? "." : " (id " + port_space + ").");
  }
  return store;
}

bool BreaksJson(std::string_view before, std::string_view after) {
  using frontend::json::Kind;
  frontend::json::Document old_value{before, {}}, new_value{after, {}};
  std::string error;
  if (!ScanWhole(&old_value, &error)) return false;

  // A number or a word may be valid JSON by chance.
  const Kind kind = old_value.nodes.front().kind;
  return (kind == Kind::kObject || kind == Kind::kArray) && !ScanWhole(&new_value, &error);
}

int PullConfig(const ConfigArguments& arguments) {
  const Status status = ConfigRun(arguments).Pull();
  return status.ok() ? kExitGood : Fail("config pull", status);
}

// As with diff(1), the status 1 means a difference, so every failure has the status 2.
int DiffConfig(const ConfigArguments& arguments) {
  const Result<bool> differ = ConfigRun(arguments).Diff();
  if (differ.ok()) return *differ ? 1 : 0;
  Fail("config diff", differ.status());
  return kExitCouldNotRun;
}

int ApplyConfig(const ConfigArguments& arguments) {
  const Status status = ConfigRun(arguments).Apply();
  return status.ok() ? kExitGood : Fail("config apply", status);
}

}  // namespace quorate::cli
