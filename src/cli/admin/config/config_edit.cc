// Implements `quorate config edit`, which opens one value in an editor and saves it with a compare-and-swap.
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <vector>

#include "cli/admin/config/config_run.h"
#include "cli/common/plan_printer.h"
#include "cli/common/subprocess.h"
#include "client/error_reasons.h"
#include "env/posix/posix_disk.h"
#include "toolkit/interrupt.h"
#include "txn/sql/ledger.h"
#include "undo/file_names.h"
#include "undo/folder.h"

namespace quorate::cli {
namespace {

std::string FirstSetVariable(std::initializer_list<const char*> names, const char* otherwise) {
  for (const char* name : names) {
    const char* const value = std::getenv(name);
    if (value != nullptr && *value != '\0') return value;
  }
  return otherwise;
}

// Keeps the key's extension, by which editors choose their highlighting.
std::string DraftNameOf(const std::string& key) {
  const std::string path = undo::PathOfKey(key);
  return path.substr(path.rfind('/') + 1);
}

Status RunEditor(const std::string& file) {
  // As for git, the variable may have arguments. The file's name never passes through the shell.
  const std::string editor = FirstSetVariable({"VISUAL", "EDITOR"}, "vi");
  CatchInterrupts();  // Ctrl-C belongs to the editor.
  Subprocess process({"sh", "-c", editor + " \"$1\"", "sh", file}, std::vector<std::string>());
  if (!process.error().empty()) return Status::Internal(process.error());
  process.WaitForEnd();
  if (process.ExitStatus() == 0) return Status::Ok();
  return Status::FailedPrecondition("the editor " + editor + " has failed. Nothing was written");
}

class EditRun {
 public:
  explicit EditRun(const ConfigArguments& arguments)
      : arguments_(arguments), printer_({.json = arguments.json, .shows_values = true}) {}
  EditRun(const EditRun&) = delete;
  EditRun& operator=(const EditRun&) = delete;
  ~EditRun() {
    std::error_code ignored;
    if (!directory_.empty() && !keeps_draft_) std::filesystem::remove_all(directory_, ignored);
  }

  Status Run() {
    RETURN_IF_ERROR(ReadKey());
    const std::string before = now_ ? now_->value.value_or("") : "";
    ASSIGN_OR_RETURN(const std::string after, Edit(before));
    if (after == before) {
      printer_.Say("The value has not changed, so nothing was written.");
      return Status::Ok();
    }

    undo::Step step{now_ ? undo::Decision::kRevert : undo::Decision::kRestore, now_.value_or(undo::Item{key_})};
    step.item.value = after;
    const bool is_broken = BreaksJson(before, after) && !arguments_.allow_broken_json;
    const Status written = is_broken ? Status::FailedPrecondition(
                                           "the value was valid JSON and would be broken, so nothing was written. If "
                                           "you mean it, add --allow-broken-json")
                                     : Write(step);
    if (!written.ok()) {
      keeps_draft_ = true;
      const Status conflict(StatusCode::kAborted, "someone else has changed the key meanwhile, so nothing was written");
      return client::Annotate("", written.code() == StatusCode::kAborted ? conflict : written,
                              ". Your version is in " + directory_ + "/" + DraftNameOf(key_));
    }
    printer_.ListStep(now_ ? "update" : "create", step, now_);
    printer_.Say("Wrote " + arguments_.CountKeys(1) + ".");
    return Status::Ok();
  }

 private:
  Status ReadKey() {
    ASSIGN_OR_RETURN(const ConfigStore store, OpenConfigStore(arguments_));
    printer_.Say(store.description);
    space_id_ = store.space_id;
    ASSIGN_OR_RETURN(const std::vector<undo::Item> found, store.model->List());
    if (!found.empty()) now_ = found.front();

    if ((now_ && now_->has_session) || (arguments_.is_etcd() && key_.starts_with(txn::kLedgerPrefix)))
      return Status::FailedPrecondition("this key belongs to a lease, a session, a periodic job or the server");
    return Status::Ok();
  }

  Result<std::string> Edit(const std::string& value) {
    std::string directory = FirstSetVariable({"TMPDIR"}, "/tmp") + "/quorate-edit-XXXXXX";
    if (::mkdtemp(directory.data()) == nullptr) return env::FileFailure(directory, "create", errno);
    directory_ = directory;
    ASSIGN_OR_RETURN(const std::unique_ptr<undo::Folder> folder, undo::Folder::Open(directory_, /*creates=*/false));
    const std::string name = DraftNameOf(key_);
    RETURN_IF_ERROR(folder->Write(name, value));

    Status edited = RunEditor(directory_ + "/" + name);
    Result<std::string> draft = folder->Read(name);
    if (edited.ok()) return draft;
    keeps_draft_ = draft.ok() && *draft != value;
    if (!keeps_draft_) return edited;
    return Status(edited.code(), edited.message() + ". Your version is in " + directory_ + "/" + name);
  }

  // Connects again, because a session or a token may have expired while the editor was open.
  Status Write(const undo::Step& step) const {
    ASSIGN_OR_RETURN(const ConfigStore store, OpenConfigStore(arguments_));
    if (store.space_id != space_id_) return undo::ChangedSincePlan();
    return store.model->WriteAtomically({&step, 1}, /*forbids_new_keys=*/false);
  }

  const ConfigArguments& arguments_;
  const std::string& key_ = arguments_.options.key;
  PlanPrinter printer_;
  std::string space_id_, directory_;
  std::optional<undo::Item> now_;
  bool keeps_draft_ = false;
};

}  // namespace

int EditConfig(const ConfigArguments& arguments) {
  const Status status = EditRun(arguments).Run();
  return status.ok() ? kExitGood : Fail("config edit", status);
}

}  // namespace quorate::cli
