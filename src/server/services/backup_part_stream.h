// BackupPartStream pins the local state of one group and reads it out in chunks, as one part of a backup file
// (backup/restore/space_file.h). A part consists of a snapshot, optional log entries, and a footer.
//
// Runs on the main thread. No callback runs after the stream is destroyed.
#pragma once

#include <functional>
#include <memory>

#include "backup/restore/space_file.h"
#include "base/lifetime_guard.h"
#include "host/group_host.h"
#include "wal/log.h"

namespace quorate::server {

class BackupPartStream {
 public:
  using Chunk = coord::SnapshotDownload::Piece;
  using ChunkCallback = std::function<void(Result<Chunk>)>;

  // If `log` is set, the log entries after the snapshot follow it, up to the first gap, because any of them may have
  // been acknowledged to a client. In that case `part.space` must be set.
  static Result<std::unique_ptr<BackupPartStream>> Open(host::GroupHost& host, SpaceFilePart part, wal::Log* log);

  // Reads the next chunk. Only one call may be in flight, and none may follow the last chunk.
  void Next(ChunkCallback done);
  LogIndex last_index() const { return last_index_; }  // The highest log index that the output covers so far.

 private:
  BackupPartStream() = default;
  void OnEntries(const std::vector<consensus::Entry>& entries, const ChunkCallback& done);

  SpaceFilePart part_;
  std::unique_ptr<coord::SnapshotDownload> snapshot_;
  bool snapshot_done_ = false;
  wal::Log* log_ = nullptr;
  LogIndex last_index_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
