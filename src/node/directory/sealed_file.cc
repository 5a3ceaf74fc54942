#include "node/directory/sealed_file.h"

#include <memory>
#include <utility>

#include "base/crc32c.h"

namespace quorate::server {

std::string Seal(Writer w) {
  w.Put32(Crc32c(w.str()));
  return std::move(w).Take();
}

Result<std::string_view> Unseal(std::string_view content, std::string_view magic, const std::string& name) {
  const Status damaged =
      Status::DataLoss("the file \"" + name + "\" in the data directory is damaged (" + std::to_string(content.size()) +
                       " bytes, wrong checksum). Bring it back from a backup, or move the data "
                       "directory away and replace this member by one with a new id");
  if (content.size() < magic.size() + 4) return damaged;
  Reader tail(content.substr(content.size() - 4));
  content.remove_suffix(4);
  if (tail.Get32() != Crc32c(content)) return damaged;
  if (!content.starts_with(magic)) {
    return Status::DataLoss(
        "the file \"" + name + "\" in the data directory has a format that this build does not know (" +
        std::string(content.substr(0, magic.size())) + "): use the build that wrote it, or a newer one");
  }
  return content.substr(magic.size());
}

Status WriteWhole(env::Disk& disk, const std::string& name, std::string_view content) {
  const std::string temporary = name + ".new";
  if (disk.Exists(temporary)) RETURN_IF_ERROR(disk.Remove(temporary));
  {
    ASSIGN_OR_RETURN(std::unique_ptr<env::File> file, disk.Create(temporary));
    RETURN_IF_ERROR(file->Write(0, content));
    RETURN_IF_ERROR(file->Sync());
  }
  RETURN_IF_ERROR(disk.Rename(temporary, name));
  return disk.SyncDirectory("");
}

Result<std::string> ReadWhole(env::Disk& disk, const std::string& name) {
  ASSIGN_OR_RETURN(const std::unique_ptr<env::File> file, disk.Open(name));
  ASSIGN_OR_RETURN(const std::uint64_t size, file->Size());
  return file->Read(0, size);
}

}  // namespace quorate::server
