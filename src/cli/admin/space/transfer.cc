#include "cli/admin/space/transfer.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <utility>

#include "backup/restore/backup_identity.h"
#include "backup/restore/progress.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/common/incoming_file.h"
#include "client/error_reasons.h"
#include "client/retry.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"

namespace quorate::cli::space {
namespace {

constexpr std::size_t kRestoreChunkBytes = 256 << 10;

Status CallBackupsService(client::EtcdClient& client, const char* method, const google::protobuf::Message& request,
                          google::protobuf::Message* response) {
  if (Interrupted() != 0) return {StatusCode::kCancelled, "interrupted"};
  return client.Invoke(std::string("/quorate.v1.Backups/") + method, request, response,
                       client::EtcdClient::Effect::kWrite);
}

// Returns true if a linearizable read shows that no space has this id, under any name.
bool IsSpaceGone(SpacesClient& spaces, std::uint64_t id) {
  v1::ListSpacesResponse list;
  return spaces.Read("List", v1::ListSpacesRequest(), &list).ok() &&
         std::ranges::none_of(list.spaces(), [id](const v1::SpaceInfo& space) { return space.id() == id; });
}

Result<v1::SpaceInfo> WaitForReplicas(SpacesClient& spaces, const std::string& name, std::uint64_t id) {
  constexpr std::chrono::seconds kServingTimeout(120), kReplicationTimeout(30);
  server::ProgressStep step("Waiting for the replicas of space " + name);
  for (client::Retry retry({.pause = std::chrono::milliseconds(50)});; retry.Pause()) {
    step.Advance(0);
    Result<v1::SpaceInfo> current = spaces.Describe(name);
    const auto waited = retry.elapsed();
    if (current.ok() && current->id() == id && current->state() != "restoring" && !current->leader().empty()) {
      if (current->state() == "serving" || waited > kReplicationTimeout) return current;
      if (current->state() != "degraded") continue;
      const Result<v1::ListSpacesResponse> list = spaces.List();
      const auto is_up = [](const auto& node) { return node.state() == "up"; };
      if (list.ok() && std::ranges::count_if(list->nodes(), is_up) <= current->copies_size()) return current;
    } else if ((!current.ok() || current->id() != id) && IsSpaceGone(spaces, id)) {
      return Status(StatusCode::kAborted,
                    "the restore of space " + name +
                        " was aborted: its node was lost, or the space was deleted. Run the command again");
    } else if (waited > kServingTimeout || Interrupted() != 0) {
      return Status::FailedPrecondition("all data of space " + name +
                                        " was transferred, but the space is not serving yet: see quorate space list");
    }
  }
}

}  // namespace

void AddInconsistentOption(CLI::App& command, bool* allow) {
  command.add_flag("--allow-inconsistent", *allow,
                   "save even if cross-space transactions cannot be paused, as on full disks");
}

Status CheckBackupTarget(const std::string& path, bool force) {
  std::error_code ignored;
  const std::filesystem::file_status target = std::filesystem::status(path, ignored);
  if (!std::filesystem::exists(target)) return Status::Ok();
  if (!std::filesystem::is_regular_file(target))
    return Status::FailedPrecondition(path + " is not a regular file, so a backup cannot replace it");

  // Scripts reserve a name with an empty file. A link to one may be /dev/stdout, which the rename would destroy.
  const bool is_placeholder = std::filesystem::is_empty(path, ignored) && !std::filesystem::is_symlink(path, ignored);
  if (force || is_placeholder || server::IsBackupFile(path)) return Status::Ok();
  return Status::FailedPrecondition(path + " exists, and is not a backup. To replace it, pass --force");
}

CLI::Option* AddForceOption(CLI::App& command, bool* force) {
  return command.add_flag("--force", *force, "replace FILE even if it is not a backup");
}

Status Download(client::EtcdClient& client, const v1::BackupParts& parts, const std::string& path) {
  IncomingFile file(path);
  RETURN_IF_ERROR(file.Open());
  int number = 0;
  for (const v1::BackupPart& part : parts.parts()) {
    server::ProgressStep step("Saving space " + part.name() + " (" + std::to_string(++number) + " of " +
                              std::to_string(parts.parts_size()) + ")");
    v1::ReadPartRequest request;
    *request.mutable_part() = part;
    for (v1::PartPiece chunk; !chunk.last(); request.set_offset(request.offset() + chunk.data().size())) {
      const Status read = CallBackupsService(client, "Read", request, &chunk);
      if (!read.ok()) return client::Annotate("space " + part.name() + ": ", read);
      const bool ends_file = chunk.last() && number == parts.parts_size() && !chunk.data().empty();
      if (ends_file && parts.inconsistent()) chunk.mutable_data()->back() = server::kInconsistentVersion;
      RETURN_IF_ERROR(file.Append(chunk.data()));
      step.Advance(chunk.data().size());
    }
  }
  ASSIGN_OR_RETURN(const std::vector<server::SpaceFilePart> received,
                   server::ReadSpaceFileParts(file.temporary_path()));
  if (std::ssize(received) != parts.parts_size()) return Status::DataLoss("the downloaded snapshot is truncated");
  for (server::SpaceFilePart part : received) {
    part.log_bytes = 0;
    RETURN_IF_ERROR(server::FromPart(file.temporary_path(), part, {}).status());
  }
  return file.Commit();
}

// Retries, because replicas can move, leaders can change and spaces can be deleted during the download.
Result<v1::BackupParts> SaveSpaces(client::EtcdClient& client, const v1::PinRequest& request, const std::string& path) {
  for (client::Retry retry({.pause = std::chrono::milliseconds(500), .attempts_max = 4});;) {
    v1::BackupParts parts;
    Status status = CallBackupsService(client, "Pin", request, &parts);
    if (status.ok()) status = Download(client, parts, path);
    if (status.ok()) return parts;
    if ((status.code() != StatusCode::kAborted && !IsAway(status)) || !retry.Pause()) return status;
  }
}

Result<v1::BackupParts> ListDeletedSpaces(client::EtcdClient& client) {
  v1::BackupParts parts;
  RETURN_IF_ERROR(CallBackupsService(client, "Deleted", v1::DeletedRequest(), &parts));
  std::map<std::uint64_t, v1::BackupPart> best;
  // The earliest deletion time of each space. A node that was offline records a later time.
  std::map<std::uint64_t, std::uint64_t> deleted;
  for (const v1::BackupPart& part : parts.parts()) {
    if (part.last_index() >= best[part.space_id()].last_index()) best[part.space_id()] = part;
    std::uint64_t& earliest = deleted.emplace(part.space_id(), UINT64_MAX).first->second;
    earliest = std::min(earliest, part.deleted_unix_ms());
  }
  std::multimap<std::uint64_t, std::uint64_t, std::greater<>> by_time;
  for (const auto& [id, time] : deleted) by_time.emplace(time, id);
  parts.Clear();
  for (const auto& [time, id] : by_time) *parts.add_parts() = best.at(id);
  return parts;
}

Result<v1::SpaceInfo> RestoreSpace(client::EtcdClient& client, const v1::PlantRequest& first_request,
                                   const server::SourceState& state, Revision bump) {
  v1::PlantRequest chunk_request;
  v1::PlantResponse response;
  const auto send = [&](std::string_view bytes) {
    if (chunk_request.space_id() == 0) {
      RETURN_IF_ERROR(CallBackupsService(client, "Plant", first_request, &response));
      chunk_request.set_space_id(response.space_id());
    }
    for (; !bytes.empty(); bytes.remove_prefix(chunk_request.data().size())) {
      chunk_request.set_data(std::string(bytes.substr(0, kRestoreChunkBytes)));
      RETURN_IF_ERROR(CallBackupsService(client, "Plant", chunk_request, &response));
    }
    return Status();
  };
  replica::SnapshotHeader header = state.header;
  header.meta.last = std::max(header.meta.last, LogIndex(1));
  RETURN_IF_ERROR(server::WriteRestored(state, header, bump, {}, send).status());
  SpacesClient spaces(client, false);
  return WaitForReplicas(spaces, first_request.settings().name(), chunk_request.space_id());
}

}  // namespace quorate::cli::space
