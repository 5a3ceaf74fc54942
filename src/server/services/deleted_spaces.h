// DeletedSpaces saves the local replica of each deleted space to a file, and removes the file after a day. The files
// are named deleted/NAME.MILLISECONDS.GROUP.INDEX.snap.
//
// A file with such a name is always complete and durable. Unfinished files (*.part) are removed at startup, and all
// other files are left alone.
//
// Runs on the main thread. Files are written and removed on the disk's background thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "base/lifetime_guard.h"
#include "quorate/backups.pb.h"
#include "server/services/backup_part_stream.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class DeletedSpaces final : private spaces::ReplicaSetObserver {
 public:
  explicit DeletedSpaces(spaces::SpaceManager& manager);
  ~DeletedSpaces() override { manager_.replicas().RemoveObserver(this); }
  DeletedSpaces(const DeletedSpaces&) = delete;
  DeletedSpaces& operator=(const DeletedSpaces&) = delete;

  // Writes the replica's file, and calls `done` when the file is durable or the write has failed. If the disk is
  // too full for the file, none is kept, and `done` gets OK.
  void Save(spaces::Replica& replica, spaces::Done done);
  v1::BackupParts List() const;
  Result<BackupPartStream::Chunk> Read(const v1::ReadPartRequest& request) const;
  void Tick();

 private:
  struct PendingSave {
    v1::BackupPart part;
    std::unique_ptr<BackupPartStream> stream;
    spaces::Done done;
    std::uint64_t offset = 0;
  };

  void OnTableChanged() override;
  void SaveNext(GroupId group);
  void Finish(GroupId group, const Status& status, bool is_disk_full = false);
  std::uint64_t NowMs() const;

  spaces::SpaceManager& manager_;
  env::Disk& disk_;
  // The rows of spaces that are being deleted. A follower saves its replica only after the row has left the table.
  std::map<GroupId, coord::Space> closing_;
  std::map<GroupId, PendingSave> pending_saves_;
  std::uint64_t prune_at_ns_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
