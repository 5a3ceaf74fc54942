#include "cli/admin/space/transfer.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <thread>
#include <utility>

#include "cli/admin/space/spaces_client.h"
#include "cli/common/incoming_file.h"
#include "cli/common/interrupt.h"
#include "cli/import/pages.h"

namespace quorate::cli::space {
namespace {

constexpr std::size_t kRestoreChunkBytes = 256 << 10;

Status CallBackupsService(client::EtcdClient& client, const char* method, const google::protobuf::Message& request,
                  google::protobuf::Message* response) {
  if (Interrupted() != 0) return {StatusCode::kCancelled, "interrupted"};
  return client.Invoke(std::string("/quorate.v1.Backups/") + method, request, response,
                       client::EtcdClient::Effect::kWrite);
}

// Under whatever name, and by the word of the cluster's majority.
bool IsGone(SpacesClient& spaces, std::uint64_t id) {
  v1::ListSpacesResponse list;
  return spaces.Read("List", v1::ListSpacesRequest(), &list).ok() &&
         std::ranges::none_of(list.spaces(), [id](const v1::SpaceInfo& space) { return space.id() == id; });
}

Result<v1::SpaceInfo> WaitForReplicas(SpacesClient& spaces, const std::string& name, std::uint64_t id) {
  using std::chrono::steady_clock;
  constexpr std::chrono::seconds kToServe(120), kToGrow(30);
  const auto begun = steady_clock::now();
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(50))) {
    Result<v1::SpaceInfo> now = spaces.Describe(name);
    const auto waited = steady_clock::now() - begun;
    if (now.ok() && now->id() == id && now->state() != "restoring" && !now->leader().empty()) {
      if (now->state() == "serving" || waited > kToGrow) return now;
      if (now->state() != "degraded") continue;
      const Result<v1::ListSpacesResponse> list = spaces.List();
      const auto up = [](const auto& node) { return node.state() == "up"; };
      if (list.ok() && std::ranges::count_if(list->nodes(), up) <= now->copies_size()) return now;
    } else if ((!now.ok() || now->id() != id) && IsGone(spaces, id)) {
      return Status(StatusCode::kAborted, "the restore of space " + name +
                                              " was given up: its node was lost, or it was deleted. Begin again");
    } else if (waited > kToServe || Interrupted() != 0) {
      return Status::FailedPrecondition("all of space " + name +
                                        " has arrived, and it does not serve yet: see quorate space list");
    }
  }
}

}  // namespace

Status Download(client::EtcdClient& client, const v1::BackupParts& parts, const std::string& path) {
  IncomingFile file(path);
  RETURN_IF_ERROR(file.Open());
  for (const v1::BackupPart& part : parts.parts()) {
    v1::ReadPartRequest request;
    *request.mutable_part() = part;
    for (v1::PartPiece piece; !piece.last(); request.set_offset(request.offset() + piece.data().size())) {
      const Status read = CallBackupsService(client, "Read", request, &piece);
      if (!read.ok()) return {read.code(), "space " + part.name() + ": " + read.message()};
      RETURN_IF_ERROR(file.Add(piece.data()));
    }
  }
  const Result<std::vector<server::SpacePart>> arrived = server::PartsOf(path + ".part");
  RETURN_IF_ERROR(arrived.status());
  if (std::ssize(*arrived) != parts.parts_size()) return Status::DataLoss("what arrived is cut off");
  for (server::SpacePart part : *arrived) {
    part.log_bytes = 0;
    RETURN_IF_ERROR(server::FromPart(path + ".part", part, {}).status());
  }
  return file.Commit();
}

// Copies move, leaders change, and spaces are deleted meanwhile.
Result<v1::BackupParts> SaveSpaces(client::EtcdClient& client, const v1::PinRequest& request, const std::string& path) {
  for (int attempts = 4;; std::this_thread::sleep_for(std::chrono::milliseconds(500))) {
    v1::BackupParts parts;
    Status status = CallBackupsService(client, "Pin", request, &parts);
    if (status.ok()) status = Download(client, parts, path);
    if (status.ok()) return parts;
    if ((status.code() != StatusCode::kAborted && !IsAway(status)) || --attempts == 0) return status;
  }
}

Result<v1::BackupParts> DeletedSpaces(client::EtcdClient& client) {
  v1::BackupParts parts;
  RETURN_IF_ERROR(CallBackupsService(client, "Deleted", v1::DeletedRequest(), &parts));
  std::map<std::uint64_t, v1::BackupPart> best;
  std::map<std::uint64_t, std::uint64_t> deleted;  // a node that was away has saved it later
  for (const v1::BackupPart& part : parts.parts()) {
    if (part.last_index() >= best[part.space_id()].last_index()) best[part.space_id()] = part;
    std::uint64_t& first = deleted.emplace(part.space_id(), UINT64_MAX).first->second;
    first = std::min(first, part.deleted_unix_ms());
  }
  std::multimap<std::uint64_t, std::uint64_t, std::greater<>> by_time;
  for (const auto& [id, time] : deleted) by_time.emplace(time, id);
  parts.Clear();
  for (const auto& [time, id] : by_time) *parts.add_parts() = best.at(id);
  return parts;
}

Result<v1::SpaceInfo> RestoreSpace(client::EtcdClient& client, const v1::PlantRequest& first, const server::OldState& state,
                            Revision bump) {
  v1::PlantRequest next;
  v1::PlantResponse response;
  const auto send = [&](std::string_view bytes) {
    if (next.space_id() == 0) {
      RETURN_IF_ERROR(CallBackupsService(client, "Plant", first, &response));
      next.set_space_id(response.space_id());
    }
    for (; !bytes.empty(); bytes.remove_prefix(next.data().size())) {
      next.set_data(std::string(bytes.substr(0, kRestoreChunkBytes)));
      RETURN_IF_ERROR(CallBackupsService(client, "Plant", next, &response));
    }
    return Status();
  };
  replica::SnapshotHeader header = state.header;
  header.meta.last = std::max(header.meta.last, LogIndex(1));
  RETURN_IF_ERROR(server::WriteRestored(state, header, bump, {}, send).status());
  SpacesClient spaces(client, false);
  return WaitForReplicas(spaces, first.settings().name(), next.space_id());
}

}  // namespace quorate::cli::space
