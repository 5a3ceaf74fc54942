// PartStream: a group's state on this node, pinned, as one part of a file of spaces (backup/restore/space_file.h).
//
// Made by Pins and DeletedSpaces. Thread rule: the home thread; `done` is not called once this is destroyed.
#pragma once

#include <functional>
#include <memory>

#include "backup/restore/space_file.h"
#include "host/group_host.h"
#include "wal/log.h"

namespace quorate::server {

class BackupPartStream {
 public:
  using Chunk = coord::SnapshotDownload::Piece;
  using ChunkCallback = std::function<void(Result<Chunk>)>;

  // With `log`, the entries that it has behind the state follow, up to the first hole: any of them may have been
  // acknowledged. REQUIRES part.space then.
  static Result<std::unique_ptr<BackupPartStream>> Open(host::GroupHost& host, SpaceFilePart part, wal::Log* log);

  void Next(ChunkCallback done);                       // one call at a time, none after the last piece
  LogIndex last_index() const { return last_index_; }  // of what it has given

 private:
  BackupPartStream() = default;
  void OnEntries(const std::vector<consensus::Entry>& entries, const ChunkCallback& done);

  SpaceFilePart part_;
  std::unique_ptr<coord::SnapshotDownload> snapshot_;
  bool snapshot_done_ = false;
  wal::Log* log_ = nullptr;
  LogIndex last_index_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
