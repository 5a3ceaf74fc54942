#include "worker/snapshot_downloads.h"

#include <functional>
#include <utility>

namespace quorate::worker {

class SnapshotDownloads::Download final : public coord::SnapshotDownload {
 public:
  Download(SnapshotDownloads& owner, std::uint64_t id) : owner_(owner), id_(id) { owner_.on_worker_[id_] = this; }
  ~Download() override {
    owner_.on_worker_.erase(id_);
    owner_.bridge_.PostToMain([&owner = owner_, id = id_] { owner.on_main_.erase(id); });
  }

  std::uint64_t size_estimate_bytes() const override { return estimate_bytes_; }
  void Next(std::function<void(Result<Piece>)> done) override {
    done_ = std::move(done);
    owner_.bridge_.PostToMain([&owner = owner_, id = id_] { owner.ReadNext(id); });
  }
  void OnChunk(std::uint64_t estimate_bytes, const Result<Piece>& chunk) {
    estimate_bytes_ = estimate_bytes;
    std::exchange(done_, nullptr)(chunk);
  }

 private:
  SnapshotDownloads& owner_;
  const std::uint64_t id_;
  std::uint64_t estimate_bytes_ = 0;  // Arrives with each chunk.
  std::function<void(Result<Piece>)> done_;
};

std::unique_ptr<coord::SnapshotDownload> SnapshotDownloads::Open(coord::SnapshotFormat format) {
  const std::uint64_t id = ++last_id_;
  bridge_.PostToMain([this, id, format] { on_main_.emplace(id, group_.OpenSnapshot(format)); });
  return std::make_unique<Download>(*this, id);
}

void SnapshotDownloads::ReadNext(std::uint64_t id) {
  const auto& opened = on_main_.at(id);
  if (!opened.ok()) return SendChunk(id, 0, opened.status());
  coord::SnapshotDownload& download = **opened;
  download.Next(
      [this, id, &download](Result<Chunk> chunk) { SendChunk(id, download.size_estimate_bytes(), std::move(chunk)); });
}

void SnapshotDownloads::SendChunk(std::uint64_t id, std::uint64_t estimate_bytes, Result<Chunk> chunk) {
  bridge_.PostToWorker([this, id, estimate_bytes, chunk = std::move(chunk)] {
    if (const auto found = on_worker_.find(id); found != on_worker_.end())
      found->second->OnChunk(estimate_bytes, chunk);
  });
}

}  // namespace quorate::worker
