#include "pod/volume.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_join.h"
#include "base/log.h"
#include "base/quantities.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "node/directory/foreign_data.h"
#include "node/directory/sealed_file.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr char kFormerOwnersFile[] = "moved-from";

}  // namespace

Status Volume::Open(const std::string& root) {
  ASSIGN_OR_RETURN(std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(root, executor_));
  root_ = root;
  disk_ = std::move(disk);
  if (disk_->Exists("cluster") || disk_->Exists("member/snap")) {
    return Status::FailedPrecondition(root +
                                      " holds the data of `quorate serve` or of etcd: give the pod an empty volume, "
                                      "and import the data from a backup with `quorate kubernetes restore`");
  }
  if (!disk_->Exists(kMember)) RETURN_IF_ERROR(server::RefuseForeignData(root));
  return disk_->Lock("lock");
}

Result<MemberIdentity> Volume::ReadIdentity(const std::string& folder) const {
  if (!disk_->Exists(folder + "/cluster")) return MemberIdentity();
  ASSIGN_OR_RETURN(const server::ClusterFile file, ReadClusterFile(folder));
  return MemberIdentity{file.cluster, file.self};
}

Result<server::ClusterFile> Volume::ReadClusterFile(const std::string& folder) const {
  return server::ReadClusterFile(*disk_, folder + "/cluster");
}

Result<std::set<std::string>> Volume::ReadFormerOwners() const {
  std::set<std::string> owners;
  if (!disk_->Exists(kFormerOwnersFile)) return owners;
  ASSIGN_OR_RETURN(const std::string content, server::ReadWhole(*disk_, kFormerOwnersFile));
  for (const std::string_view owner : SplitList(content)) owners.emplace(owner);
  return owners;
}

Status Volume::WriteFormerOwners(const std::set<std::string>& owners) {
  if (!owners.empty()) return server::WriteWhole(*disk_, kFormerOwnersFile, absl::StrJoin(owners, ","));
  RETURN_IF_ERROR(disk_->Remove(kFormerOwnersFile));
  return disk_->SyncDirectory("");
}

Status Volume::Delete(const std::string& folder) const {
  std::error_code error;
  std::filesystem::remove_all(Path(folder), error);
  return error ? env::FileFailure(Path(folder), "remove", error.value()) : Status::Ok();
}

Status Volume::CreateNext(server::ServeConfig config) {
  RETURN_IF_ERROR(Delete(kNext));
  config.data_dir = Path(kNext);
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(config.data_dir, executor_));
  env::OsRandom random;
  const auto skip_join = [](server::ServeConfig*) { return Status::Ok(); };
  RETURN_IF_ERROR(server::DataDirectory::Open(*disk, random, &config, skip_join).status());
  return disk_->SyncDirectory("");
}

Status Volume::ActivateNext() {
  RETURN_IF_ERROR(SetAside(kFormer));
  RETURN_IF_ERROR(disk_->Rename(kNext, kMember));
  return disk_->SyncDirectory("");
}

Status Volume::SetAside(const std::string& folder) {
  if (!disk_->Exists(kMember)) return Status::Ok();
  RETURN_IF_ERROR(Delete(folder));
  RETURN_IF_ERROR(disk_->Rename(kMember, folder));
  LogInfo("the data on this volume no longer belongs to a member: it was moved to " + Path(folder));
  return disk_->SyncDirectory("");
}

}  // namespace quorate::cli::kubernetes
