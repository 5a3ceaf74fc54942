#include "cli/agent/agent_state.h"

#include <utility>
#include <vector>

#include "cli/common/json.h"
#include "env/posix/posix_disk.h"
#include "frontend/consul/input.h"

namespace quorate::cli::consul {
namespace {

constexpr char kStateFile[] = "agent.json", kTempStateFile[] = "agent.json.part";
constexpr int kStateFormat = 1;

}  // namespace

Status AgentState::Open(const std::string& directory, env::Executor& executor) {
  Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(directory, executor);
  RETURN_IF_ERROR(disk.status());
  disk_ = *std::move(disk);
  RETURN_IF_ERROR(disk_->Lock("agent.lock"));
  const Status loaded = disk_->Exists(kStateFile) ? Load() : Status::Ok();
  if (loaded.ok()) return Save();
  return Status::DataLoss(
      directory + "/" + kStateFile + ": " + loaded.message() +
      ". If you delete this file, checks that are not defined in a config file must be registered again");
}

Status AgentState::Load() {
  const Result<std::unique_ptr<env::File>> file = disk_->Open(kStateFile);
  const Result<std::uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  const Result<std::string> text = size.ok() ? (*file)->Read(0, *size) : size.status();
  RETURN_IF_ERROR(text.status());
  frontend::consul::Input input(saved_json_ = *text);
  if (input["format"].Number() != kStateFormat) input.root().Fail("its format is unknown");
  for (const frontend::consul::Value& stored : input["checks"].Items()) {
    using coord::consul::Check;
    const auto check = coord::consul::Unpack<Check>({Check::kKind, stored["record"].Base64()});
    if (!check) return Status::DataLoss("a check is damaged");
    checks[coord::consul::Lower(check->id)] = {*check, stored["token"].Base64()};
  }
  for (const frontend::consul::Value& stored : input["files"].Items())
    file_tokens[stored["name"].Text()] = stored["token"].Base64();
  return input.status("");
}

Status AgentState::Save() {
  std::vector<JsonObject> checks_json, files_json;
  for (const auto& [id, stored] : checks) {
    checks_json.emplace_back().Add("record", Base64(Pack(stored.check).bytes)).Add("token", Base64(stored.token));
  }
  for (const auto& [name, token] : file_tokens) files_json.emplace_back().Add("name", name).Add("token", Base64(token));
  std::string text =
      JsonObject().Add("format", kStateFormat).Add("checks", checks_json).Add("files", files_json).Line();
  if (text == saved_json_) return Status::Ok();
  if (disk_->Exists(kTempStateFile)) RETURN_IF_ERROR(disk_->Remove(kTempStateFile));
  const Result<std::unique_ptr<env::File>> file = disk_->Create(kTempStateFile);
  RETURN_IF_ERROR(file.status());
  RETURN_IF_ERROR((*file)->Write(0, text));
  RETURN_IF_ERROR((*file)->Sync());
  RETURN_IF_ERROR(disk_->Rename(kTempStateFile, kStateFile));
  RETURN_IF_ERROR(disk_->SyncDirectory("."));
  saved_json_ = std::move(text);
  return Status::Ok();
}

}  // namespace quorate::cli::consul
