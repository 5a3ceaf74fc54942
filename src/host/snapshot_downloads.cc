#include "host/snapshot_downloads.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/lifetime_guard.h"

namespace quorate::host {
namespace {

// Downloads and snapshots for peers share one id space, so download ids start high to avoid collisions.
constexpr std::uint64_t kFirstDownloadId = std::uint64_t{1} << 32;
constexpr long kDownloadsMax = 8;

class StreamDownload final : public coord::SnapshotDownload {
 public:
  StreamDownload(std::shared_ptr<replica::SnapshotStream> stream, std::shared_ptr<const bool> slot)
      : stream_(std::move(stream)), slot_(std::move(slot)) {}
  std::uint64_t size_estimate_bytes() const override { return stream_->size_estimate_bytes(); }
  void Next(std::function<void(Result<Piece>)> done) override {
    stream_->Read(offset_,
                  lifetime_.Guard([this, done = std::move(done)](const Result<replica::SnapshotStream::Piece>& chunk) {
                    if (!chunk.ok()) return done(chunk.status());
                    offset_ += chunk->bytes.size();
                    done(Piece{chunk->bytes, chunk->last});
                  }));
  }

 private:
  const std::shared_ptr<replica::SnapshotStream> stream_;
  const std::shared_ptr<const bool> slot_;  // Counts this download as open.
  std::uint64_t offset_ = 0;
  LifetimeGuard lifetime_;
};

Status Installing() {
  return Status::Unavailable("quorate: this member is loading a snapshot itself: ask another one");
}

}  // namespace

SnapshotDownloads::SnapshotDownloads(replica::SnapshotMaker maker, const replica::Group& group, coord::Machine& machine,
                                     env::Executor& executor, const env::Clock& clock, OpenEtcdFile open_etcd_file)
    : maker_(std::move(maker)),
      group_(group),
      machine_(machine),
      executor_(executor),
      clock_(clock),
      open_etcd_file_(std::move(open_etcd_file)),
      next_id_(kFirstDownloadId),
      slot_(std::make_shared<const bool>(true)) {}

Result<std::unique_ptr<coord::SnapshotDownload>> SnapshotDownloads::Open(coord::SnapshotFormat format,
                                                                         bool is_current) {
  if (group_.installing()) return Installing();  // The state cannot be read, whatever the serving state allows.
  if (slot_.use_count() > kDownloadsMax) {
    return Status::ResourceExhausted("etcdserver: too many requests: " + std::to_string(kDownloadsMax) +
                                     " snapshots are being saved from this member already; try again later");
  }
  if (format == coord::SnapshotFormat::kEtcd) {
    return open_etcd_file_(machine_.OpenSnapshot(), slot_, executor_);
  }
  // The core discards its log for an incoming snapshot shortly before the group reports that it is installing.
  const std::optional<consensus::SnapshotMeta> meta = group_.MetaNow();
  if (!meta) return Installing();
  // The time zero would mean etcd's format, so an unknown time becomes the earliest other one.
  const std::int64_t wall_ns =
      is_current ? clock_.WallNs() : std::max<std::int64_t>(group_.status().last_write_wall_ns, 1);
  ASSIGN_OR_RETURN(std::shared_ptr<replica::SnapshotStream> stream,
                   replica::OpenSnapshotStream(maker_, next_id_++, *meta, machine_, executor_, wall_ns));
  return std::unique_ptr<coord::SnapshotDownload>(std::make_unique<StreamDownload>(std::move(stream), slot_));
}

}  // namespace quorate::host
