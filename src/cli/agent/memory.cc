#include "cli/agent/memory.h"

#include <utility>
#include <vector>

#include "cli/common/json.h"
#include "env/posix/posix_disk.h"
#include "frontend/consul/input.h"

namespace quorate::cli::consul {
namespace {

constexpr char kMemoryFile[] = "agent.json", kNextMemoryFile[] = "agent.json.part";
constexpr int kMemoryFormat = 1;

}  // namespace

Status Memory::Open(const std::string& directory, env::Executor& executor) {
  Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(directory, executor);
  RETURN_IF_ERROR(disk.status());
  disk_ = *std::move(disk);
  RETURN_IF_ERROR(disk_->Lock("agent.lock"));
  const Status loaded = disk_->Exists(kMemoryFile) ? Load() : Status::Ok();
  if (loaded.ok()) return Save();
  return Status::DataLoss(directory + "/" + kMemoryFile + ": " + loaded.message() +
                          ". Without it, checks that are in no file must be registered again");
}

Status Memory::Load() {
  const Result<std::unique_ptr<env::File>> file = disk_->Open(kMemoryFile);
  const Result<std::uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  const Result<std::string> text = size.ok() ? (*file)->Read(0, *size) : size.status();
  RETURN_IF_ERROR(text.status());
  frontend::consul::Input input(saved_ = *text);
  if (input["format"].Number() != kMemoryFormat) input.root().Fail("its format is unknown");
  for (const frontend::consul::Value& stored : input["checks"].Items()) {
    using coord::consul::Check;
    const auto check = coord::consul::Unpack<Check>({Check::kKind, stored["record"].Base64()});
    if (!check) return Status::DataLoss("a check is damaged");
    checks[coord::consul::Lower(check->id)] = {*check, stored["token"].Base64()};
  }
  for (const frontend::consul::Value& stored : input["files"].Items())
    from_files[stored["name"].Text()] = stored["token"].Base64();
  return input.status("");
}

Status Memory::Save() {
  std::vector<JsonObject> of_checks, of_files;
  for (const auto& [id, stored] : checks) {
    of_checks.emplace_back().Add("record", Base64(Pack(stored.check).bytes)).Add("token", Base64(stored.token));
  }
  for (const auto& [name, token] : from_files) of_files.emplace_back().Add("name", name).Add("token", Base64(token));
  std::string text = JsonObject().Add("format", kMemoryFormat).Add("checks", of_checks).Add("files", of_files).Line();
  if (text == saved_) return Status::Ok();
  if (disk_->Exists(kNextMemoryFile)) RETURN_IF_ERROR(disk_->Remove(kNextMemoryFile));
  const Result<std::unique_ptr<env::File>> file = disk_->Create(kNextMemoryFile);
  RETURN_IF_ERROR(file.status());
  RETURN_IF_ERROR((*file)->Write(0, text));
  RETURN_IF_ERROR((*file)->Sync());
  RETURN_IF_ERROR(disk_->Rename(kNextMemoryFile, kMemoryFile));
  RETURN_IF_ERROR(disk_->SyncDirectory("."));
  saved_ = std::move(text);
  return Status::Ok();
}

}  // namespace quorate::cli::consul
