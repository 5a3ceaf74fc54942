#include "server/services/part_stream.h"

#include <utility>

namespace quorate::server::spaces {

Result<std::unique_ptr<PartStream>> PartStream::Open(host::GroupHost& host, SpacePart part, wal::Log* log) {
  Result<std::unique_ptr<coord::SnapshotDownload>> snapshot = host.backend().OpenSnapshot(coord::SnapshotFormat::kOurs);
  if (!snapshot.ok()) return snapshot.status();
  std::unique_ptr<PartStream> stream(new PartStream());
  stream->part_ = std::move(part);
  stream->snapshot_ = *std::move(snapshot);
  stream->log_ = log;
  stream->last_ = host.machine().applied();
  return stream;
}

void PartStream::Next(Given done) {
  constexpr std::uint64_t kEntriesAtOnce = 4096, kBytesAtOnce = 256 << 10;
  if (!snapshot_given_) {
    return snapshot_->Next([this, done = std::move(done)](Result<Piece> piece) {
      if (piece.ok()) {
        part_.snapshot_bytes += piece->bytes.size();
        snapshot_given_ = std::exchange(piece->last, false);
      }
      done(std::move(piece));
    });
  }
  if (log_ == nullptr) return OnEntries({}, done);
  log_->Load(
      part_.space->group, {last_.Next(), LogIndex(last_.value + kEntriesAtOnce), kBytesAtOnce},
      [this, alive = std::weak_ptr(alive_), done = std::move(done)](const std::vector<consensus::Entry>& entries) {
        if (!alive.expired()) OnEntries(entries, done);
      });
}

void PartStream::OnEntries(const std::vector<consensus::Entry>& entries, const Given& done) {
  std::string bytes;
  for (const consensus::Entry& entry : entries) {
    if (entry.index != last_.Next()) break;
    last_ = entry.index;
    bytes += EncodePartEntry(entry);
  }
  if (bytes.empty()) return done(Piece{Bytes(EncodePartFooter(part_)), true});
  part_.log_bytes += bytes.size();
  done(Piece{Bytes(std::move(bytes))});
}

}  // namespace quorate::server::spaces
