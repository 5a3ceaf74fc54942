#include "replica/snapshot_stream.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"

namespace quorate::replica {
namespace {

// Of keys and values: leaves room for what the encoding adds.
constexpr std::size_t kReadBytes = kSnapshotChunkBytes - (16 << 10);

constexpr std::uint64_t kHashBacklogBytesMax = 1 << 20;

Status Changed(std::uint64_t offset) {
  return Status::Internal("the pinned state gave other rows than before for offset " + std::to_string(offset));
}

}  // namespace

SnapshotStream::SnapshotStream(SnapshotHeader header, std::shared_ptr<SnapshotSource> source, env::Executor& executor,
                               env::Disk* disk)
    : header_(std::move(header)), source_(std::move(source)), executor_(executor), hasher_(disk, executor) {
  const std::string bytes = EncodeSnapshotHeader(header_);
  hasher_.Add(Bytes(bytes));
  known_.push_back({0, static_cast<std::uint32_t>(bytes.size()), Crc32c(bytes), 0, {}});
}

std::uint64_t SnapshotStream::size_estimate_bytes() const {
  return ended_ ? reached() : std::max(source_->size_estimate_bytes(), reached());
}

void SnapshotStream::Read(std::uint64_t offset, Done done) {
  requests_.push_back({offset, std::move(done)});
  if (requests_.size() == 1) Begin();
}

void SnapshotStream::Begin() {
  executor_.Post([self = shared_from_this()] { self->Serve(self->requests_.front()); });
}

void SnapshotStream::Serve(const Request& request) {
  const std::uint64_t offset = request.offset;
  if (offset > reached()) {
    return Answer(Status::OutOfRange("offset " + std::to_string(offset) + " of a snapshot of which " +
                                     std::to_string(reached()) + " bytes were made"));
  }
  if (offset == reached() && ended_) return Answer(Piece{offset, {}, true});
  if (offset == reached()) {
    hasher_.WhenBacklogIsAtMost(kHashBacklogBytesMax, [this] { Extend(); });
    return;
  }
  const auto after = std::upper_bound(known_.begin(), known_.end(), offset,
                                      [](std::uint64_t at, const Known& known) { return at < known.offset; });
  Repeat(*std::prev(after), offset);
}

// A read must not keep the stream alive. Its hasher could then use the executor of a space that has left the node.
void SnapshotStream::Extend() {
  source_->Read(last_.table, last_.key, kReadBytes, [weak = weak_from_this()](Result<std::vector<SnapshotRow>> rows) {
    if (const auto self = weak.lock()) self->OnNewRows(std::move(rows));
  });
}

void SnapshotStream::OnNewRows(Result<std::vector<SnapshotRow>> rows) {
  if (!rows.ok()) return Answer(rows.status());
  if (rows->empty()) {
    AnswerWithEnd();
    return;
  }
  Piece piece = AddPiece(Bytes(EncodeSnapshotRows(*rows)));
  hasher_.Add(piece.bytes);
  rows_ += rows->size();
  last_.table = rows->back().table;
  last_.key = std::move(rows->back().key);
  Answer(std::move(piece));
}

void SnapshotStream::AnswerWithEnd() {
  const std::string chunk = EncodeSnapshotEnd(rows_, reached());
  hasher_.Add(Bytes(chunk));
  hasher_.WhenBacklogIsAtMost(0, [this, chunk] {
    const auto self = shared_from_this();  // The reader may release the stream when it gets the end.
    ended_ = true;
    end_ = Bytes(chunk + hasher_.Digest());
    Answer(AddPiece(end_));
  });
}

SnapshotStream::Piece SnapshotStream::AddPiece(Bytes bytes) {
  const std::uint64_t offset = reached();
  known_.push_back({offset, static_cast<std::uint32_t>(bytes.size()), Crc32c(bytes.view()), last_.table, last_.key});
  return {offset, std::move(bytes), ended_};
}

void SnapshotStream::Repeat(const Known& known, std::uint64_t offset) {
  if (known.offset == 0) {
    return Answer(Piece{offset, Bytes(EncodeSnapshotHeader(header_)).Slice(offset), false});
  }
  if (ended_ && known.offset == known_.back().offset) {
    return Answer(Piece{offset, end_.Slice(offset - known.offset), true});
  }
  source_->Read(known.table, known.key, kReadBytes,
                [weak = weak_from_this(), known, offset](Result<std::vector<SnapshotRow>> rows) {
                  if (const auto self = weak.lock()) self->OnOldRows(known, offset, std::move(rows));
                });
}

void SnapshotStream::OnOldRows(const Known& known, std::uint64_t offset, Result<std::vector<SnapshotRow>> rows) {
  if (!rows.ok()) return Answer(rows.status());
  std::string bytes = EncodeSnapshotRows(*rows);
  if (bytes.size() != known.length || Crc32c(bytes) != known.checksum) return Answer(Changed(known.offset));
  Answer(Piece{offset, Bytes(std::move(bytes)).Slice(offset - known.offset), false});
}

void SnapshotStream::Answer(Result<Piece> piece) {
  const Request request = std::move(requests_.front());
  requests_.pop_front();
  if (!requests_.empty()) Begin();
  request.done(std::move(piece));
}

}  // namespace quorate::replica
