#include "server/services/backup_part_stream.h"

#include <utility>

namespace quorate::server {

Result<std::unique_ptr<BackupPartStream>> BackupPartStream::Open(host::GroupHost& host, SpaceFilePart part,
                                                                 wal::Log* log) {
  ASSIGN_OR_RETURN(std::unique_ptr<coord::SnapshotDownload> snapshot,
                   host.backend().OpenSnapshot(coord::SnapshotFormat::kOurs));
  std::unique_ptr<BackupPartStream> stream(new BackupPartStream());
  stream->part_ = std::move(part);
  stream->snapshot_ = std::move(snapshot);
  stream->log_ = log;
  stream->last_index_ = host.machine().applied();
  return stream;
}

void BackupPartStream::Next(ChunkCallback done) {
  constexpr std::uint64_t kBatchEntriesMax = 4096, kBatchBytesMax = 256 << 10;
  if (!snapshot_done_) {
    return snapshot_->Next([this, done = std::move(done)](Result<Chunk> chunk) {
      if (chunk.ok()) {
        part_.snapshot_bytes += chunk->bytes.size();
        snapshot_done_ = std::exchange(chunk->last, false);
      }
      done(std::move(chunk));
    });
  }
  if (log_ == nullptr) return OnEntries({}, done);
  log_->Load(part_.space->group, {last_index_.Next(), LogIndex(last_index_.value + kBatchEntriesMax), kBatchBytesMax},
             lifetime_.Guard([this, done = std::move(done)](const std::vector<consensus::Entry>& entries) {
               OnEntries(entries, done);
             }));
}

void BackupPartStream::OnEntries(const std::vector<consensus::Entry>& entries, const ChunkCallback& done) {
  std::string bytes;
  for (const consensus::Entry& entry : entries) {
    if (entry.index != last_index_.Next()) break;
    last_index_ = entry.index;
    bytes += EncodePartEntry(entry);
  }
  if (bytes.empty()) return done(Chunk{Bytes(EncodePartFooter(part_)), true});
  part_.log_bytes += bytes.size();
  done(Chunk{Bytes(std::move(bytes))});
}

}  // namespace quorate::server
