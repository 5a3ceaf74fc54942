// SnapshotDownloads lets the clients of a worker thread download snapshots from a group on another thread. Each
// snapshot is opened, read and closed on the group's executor, and its chunks are passed to the worker.
//
// Runs on the worker thread. It must outlive the downloads that it opens.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "coord/backend.h"
#include "worker/thread_bridge.h"

namespace quorate::worker {

class SnapshotDownloads {
 public:
  SnapshotDownloads(coord::Backend& group, ThreadBridge& bridge) : group_(group), bridge_(bridge) {}

  std::unique_ptr<coord::SnapshotDownload> Open(coord::SnapshotFormat format);

 private:
  class Download;
  using Chunk = coord::SnapshotDownload::Piece;

  // These two run on the group's executor.
  void ReadNext(std::uint64_t id);
  void SendChunk(std::uint64_t id, std::uint64_t estimate_bytes, Result<Chunk> chunk);

  coord::Backend& group_;
  ThreadBridge& bridge_;
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, Download*> on_worker_;
  std::map<std::uint64_t, Result<std::unique_ptr<coord::SnapshotDownload>>> on_main_;
};

}  // namespace quorate::worker
