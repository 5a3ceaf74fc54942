#include "worker/downloads.h"

#include <functional>
#include <utility>

namespace quorate::edge {

class Downloads::Download final : public coord::SnapshotDownload {
 public:
  Download(Downloads& all, std::uint64_t id) : all_(all), id_(id) { all_.on_worker_[id_] = this; }
  ~Download() override {
    all_.on_worker_.erase(id_);
    all_.bridge_.PostToMain([&all = all_, id = id_] { all.on_main_.erase(id); });
  }

  std::uint64_t size_estimate_bytes() const override { return estimate_bytes_; }
  void Next(std::function<void(Result<Piece>)> done) override {
    done_ = std::move(done);
    all_.bridge_.PostToMain([&all = all_, id = id_] { all.ReadNext(id); });
  }
  void OnChunk(std::uint64_t estimate_bytes, const Result<Piece>& piece) {
    estimate_bytes_ = estimate_bytes;
    std::exchange(done_, nullptr)(piece);
  }

 private:
  Downloads& all_;
  const std::uint64_t id_;
  std::uint64_t estimate_bytes_ = 0;  // comes with the pieces
  std::function<void(Result<Piece>)> done_;
};

std::unique_ptr<coord::SnapshotDownload> Downloads::Open(coord::SnapshotFormat format) {
  const std::uint64_t id = ++last_id_;
  bridge_.PostToMain([this, id, format] { on_main_.emplace(id, group_.OpenSnapshot(format)); });
  return std::make_unique<Download>(*this, id);
}

void Downloads::ReadNext(std::uint64_t id) {
  const auto& opened = on_main_.at(id);
  if (!opened.ok()) return SendChunk(id, 0, opened.status());
  coord::SnapshotDownload& download = **opened;
  download.Next(
      [this, id, &download](Result<Piece> piece) { SendChunk(id, download.size_estimate_bytes(), std::move(piece)); });
}

void Downloads::SendChunk(std::uint64_t id, std::uint64_t estimate_bytes, Result<Piece> piece) {
  bridge_.PostToWorker([this, id, estimate_bytes, piece = std::move(piece)] {
    if (const auto found = on_worker_.find(id); found != on_worker_.end()) found->second->OnChunk(estimate_bytes, piece);
  });
}

}  // namespace quorate::edge
