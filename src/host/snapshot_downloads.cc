#include "host/snapshot_downloads.h"

#include <string>
#include <utility>

namespace quorate::host {
namespace {

// Ids of downloads and of what the group sends to members come from the same maker.
constexpr std::uint64_t kFirstDownload = std::uint64_t{1} << 32;
constexpr long kDownloadsMax = 8;

class StreamDownload final : public coord::SnapshotDownload {
 public:
  StreamDownload(std::shared_ptr<replica::SnapshotStream> stream, std::shared_ptr<const bool> place)
      : stream_(std::move(stream)), place_(std::move(place)) {}
  std::uint64_t size_estimate_bytes() const override { return stream_->size_estimate_bytes(); }
  void Next(std::function<void(Result<Piece>)> done) override {
    stream_->Read(at_, [this, done = std::move(done), alive = std::weak_ptr<const bool>(alive_)](
                           const Result<replica::SnapshotStream::Piece>& piece) {
      if (alive.expired()) return;
      if (!piece.ok()) return done(piece.status());
      at_ += piece->bytes.size();
      done(Piece{piece->bytes, piece->last});
    });
  }

 private:
  const std::shared_ptr<replica::SnapshotStream> stream_;
  const std::shared_ptr<const bool> place_;  // counts as open while it is held
  std::uint64_t at_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace

SnapshotDownloads::SnapshotDownloads(replica::SnapshotMaker maker, const replica::Group& group, coord::Machine& machine,
                                     env::Executor& executor, const env::Clock& clock, OpenEtcdFile open_etcd_file)
    : maker_(std::move(maker)),
      group_(group),
      machine_(machine),
      executor_(executor),
      clock_(clock),
      open_etcd_file_(std::move(open_etcd_file)),
      made_(kFirstDownload),
      place_(std::make_shared<const bool>(true)) {}

Result<std::unique_ptr<coord::SnapshotDownload>> SnapshotDownloads::Open(coord::SnapshotFormat format) {
  if (group_.status().installing) {
    return Status::Unavailable("quorate: this member is loading a snapshot itself: ask another one");
  }
  if (group_.quarantined()) return Status::Unavailable("quorate: this member's state has diverged: ask another one");
  if (place_.use_count() > kDownloadsMax) {
    return Status::ResourceExhausted("etcdserver: too many requests: " + std::to_string(kDownloadsMax) +
                                     " snapshots are being saved from this member already; try again later");
  }
  if (format == coord::SnapshotFormat::kEtcd) {
    return open_etcd_file_(machine_.OpenSnapshot(), place_);
  }
  Result<std::shared_ptr<replica::SnapshotStream>> stream = replica::OpenSnapshotStream(
      maker_, made_++, group_.core().MetaAt(machine_.applied()), machine_, executor_, clock_);
  if (!stream.ok()) return stream.status();
  return std::unique_ptr<coord::SnapshotDownload>(std::make_unique<StreamDownload>(*std::move(stream), place_));
}

}  // namespace quorate::host
