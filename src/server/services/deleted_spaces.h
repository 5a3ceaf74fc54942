// DeletedSpaces: the files that deleted spaces leave on this node for a day:
// deleted/NAME.MILLISECONDS.GROUP.INDEX.snap.
//
// Owned by Backups. Thread rule: the home thread; files are written and removed in the disk's background.
// Invariants: a file under such a name is whole and durable; files of other names are left alone.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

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

  void Save(spaces::Replica& replica, spaces::Done done);  // FleetOptions::keep_last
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
  void Finish(GroupId group, const Status& status);
  std::uint64_t NowMs() const;

  spaces::SpaceManager& manager_;
  env::Disk& disk_;
  std::map<GroupId, coord::Space> closing_;  // a follower saves its copy when the row has left the table
  std::map<GroupId, PendingSave> pending_saves_;
  std::uint64_t prune_at_ns_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
