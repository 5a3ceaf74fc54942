#include "node/directory/keyspace.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"
#include "node/directory/sealed_file.h"

namespace quorate::server {
namespace {

Status WriteDurably(env::Disk& disk, const std::string& path, const std::string& content) {
  if (disk.Exists(path)) return Status::Ok();  // the first reason is the one to keep
  Result<std::unique_ptr<env::File>> file = disk.Create(path);
  if (!file.ok()) return file.status();
  RETURN_IF_ERROR((*file)->Write(0, content));
  RETURN_IF_ERROR((*file)->Sync());
  return disk.SyncDirectory("");
}

// A marker counts even if the reason that it holds cannot be read.
std::string ReasonIn(env::Disk& disk, const std::string& marker) {
  Result<std::string> reason = ReadWhole(disk, marker);
  return reason.ok() ? *std::move(reason) : "";
}

std::string DivergedMarker(const std::string& folder, GroupId group, ReplicaId replica) {
  return folder + "/diverged-" + std::to_string(group.value) + "-" + std::to_string(replica.value);
}

}  // namespace

Status Keyspace::Open(const std::function<Status()>& open) {
  RETURN_IF_ERROR(MoveAsideIfMarked());
  RETURN_IF_ERROR(MakeDirectory());
  const Status first = open();
  if (first.code() != StatusCode::kDataLoss) return first;
  RETURN_IF_ERROR(MoveAside(first.message()));
  RETURN_IF_ERROR(MakeDirectory());
  return open();
}

Status Keyspace::MakeDirectory() {
  RETURN_IF_ERROR(disk_.CreateDirectory(kDirectory));
  return disk_.SyncDirectory("");
}

Status Keyspace::MarkDamaged(const Status& why) {
  const Status marked = WriteDurably(disk_, kMarker, why.message() + "\n");
  if (!marked.ok()) LogError("the damage could not be noted, so move the keyspace away by hand: " + marked.message());
  return Status::DataLoss(
      "the keyspace is damaged: " + why.message() +
      ". To repair it, start this member again. It moves the keyspace aside, and rebuilds each space from its log or "
      "from another "
      "replica. A space that has no other replica may be lost: the log and quorate doctor then name it, and say how to "
      "restore it");
}

Status Keyspace::MarkDiverged(GroupId group, ReplicaId replica, const std::string& why) {
  RETURN_IF_ERROR(WriteDurably(disk_, DivergedMarker(kDirectory, group, replica), why));
  return disk_.SyncDirectory(kDirectory);
}

std::optional<std::string> Keyspace::WhyDiverged(GroupId group, ReplicaId replica, const std::string& folder) const {
  const std::string path = DivergedMarker(folder, group, replica);
  return disk_.Exists(path) ? std::optional(ReasonIn(disk_, path)) : std::nullopt;
}

std::vector<std::string> Keyspace::DamagedFolders() const {
  const std::string prefix = std::string(kMarker) + "-";
  Result<std::vector<std::string>> names = disk_.List("");
  if (!names.ok()) return {};
  std::erase_if(*names, [&prefix](const std::string& name) { return !name.starts_with(prefix); });
  std::ranges::sort(*names, std::greater(), [&prefix](const std::string& name) {
    return ParseLeadingInteger<std::uint64_t>(name.substr(prefix.size()));
  });
  return *std::move(names);
}

Status Keyspace::MoveAsideIfMarked() {
  if (!disk_.Exists(kMarker)) return Status::Ok();
  // A crash between the renaming and the removal of the marker leaves no keyspace to move.
  if (disk_.Exists(kDirectory)) RETURN_IF_ERROR(MoveAside(ReasonIn(disk_, kMarker)));
  RETURN_IF_ERROR(disk_.Remove(kMarker));
  return disk_.SyncDirectory("");
}

Status Keyspace::MoveAside(const std::string& why) {
  int number = 1;
  const auto name = [&number] { return std::string(kMarker) + "-" + std::to_string(number); };
  while (disk_.Exists(name())) ++number;
  RETURN_IF_ERROR(disk_.Rename(kDirectory, name()));
  RETURN_IF_ERROR(disk_.SyncDirectory(""));
  moved_to_ = name();
  LogError("the keyspace was damaged and is now " + moved_to_ +
           " (keep it until all spaces serve again, because a restore can use its intact parts). A new one is built. "
           "What was wrong: " +
           why);
  return Status::Ok();
}

}  // namespace quorate::server
