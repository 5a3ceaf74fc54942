// BackupRecorder wraps the system group's backend, and reports each snapshot download that is a complete backup of the
// cluster. Runs on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "coord/backend.h"

namespace quorate::server {

class BackupRecorder final : public coord::Backend {
 public:
  // `is_only_space` returns true if the cluster has no other space. Only then does a snapshot count as a backup of the
  // cluster.
  BackupRecorder(coord::Backend& backend, std::function<bool()> is_only_space, std::function<void()> on_backup)
      : backend_(backend), is_only_space_(std::move(is_only_space)), on_backup_(std::move(on_backup)) {}

  void Propose(const coord::RequestContext& context, coord::Command&& command,
               std::function<void(Result<coord::CommandOutcome>)> done) override {
    backend_.Propose(context, std::move(command), std::move(done));
  }
  void ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) override {
    backend_.ReadBarrier(context, std::move(done));
  }
  void Read(const coord::RequestContext& context, coord::Query&& query,
            std::function<void(Result<coord::Answer>)> done) override {
    backend_.Read(context, std::move(query), std::move(done));
  }
  void Admit(const coord::RequestContext& context, coord::Privilege right,
             std::function<void(coord::AuthResult)> done) override {
    backend_.Admit(context, right, std::move(done));
  }
  coord::WatchHandle Watch(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                           std::function<void(Result<Revision>)> created) override {
    return backend_.Watch(context, std::move(request), sink, std::move(created));
  }
  void CancelWatch(coord::WatchHandle watch) override { backend_.CancelWatch(watch); }
  void AskProgress(std::vector<coord::WatchHandle> watches,
                   std::function<void(std::optional<Revision>)> done) override {
    backend_.AskProgress(std::move(watches), std::move(done));
  }
  void ResumeWatches() override { backend_.ResumeWatches(); }
  coord::ClusterView cluster() const override { return backend_.cluster(); }
  void MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) override {
    backend_.MoveLeader(context, to, std::move(done));
  }
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override {
    Result<std::unique_ptr<coord::SnapshotDownload>> download = backend_.OpenSnapshot(format);
    const bool counts = is_only_space_() && backend_.cluster().leader;  // Without a leader, the state may be old.
    if (download.ok() && counts) *download = std::make_unique<Download>(std::move(*download), *this);
    return download;
  }

 private:
  // Records a backup when the last piece of the snapshot has been read.
  class Download final : public coord::SnapshotDownload {
   public:
    Download(std::unique_ptr<coord::SnapshotDownload> download, BackupRecorder& owner)
        : download_(std::move(download)), owner_(owner) {}
    std::uint64_t size_estimate_bytes() const override { return download_->size_estimate_bytes(); }
    void Next(std::function<void(Result<Piece>)> done) override {
      download_->Next([&owner = owner_, done = std::move(done)](Result<Piece> chunk) {
        if (chunk.ok() && chunk->last) owner.on_backup_();
        done(std::move(chunk));
      });
    }

   private:
    const std::unique_ptr<coord::SnapshotDownload> download_;
    BackupRecorder& owner_;
  };

  coord::Backend& backend_;
  const std::function<bool()> is_only_space_;
  const std::function<void()> on_backup_;
};

}  // namespace quorate::server
