// PinningBackend wraps a space's backend for callers that use it directly on the main thread. Each call reclaims the
// space from its worker thread and pins it until the callback has run. A watch or a snapshot download pins the space
// for the lifetime of this object.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "coord/backend.h"
#include "worker/strand.h"

namespace quorate::spaces::forwarding {

class PinningBackend final : public coord::Backend {
 public:
  using Context = coord::RequestContext;

  PinningBackend(worker::Strand& strand, std::shared_ptr<coord::Backend> space)
      : strand_(strand), space_(std::move(space)) {}

  void Propose(const Context& context, coord::Command&& command,
               std::function<void(Result<coord::CommandOutcome>)> done) override {
    space_->Propose(context, std::move(command), PinUntilCalled(std::move(done)));
  }
  void ReadBarrier(const Context& context, std::function<void(Status)> done) override {
    space_->ReadBarrier(context, PinUntilCalled(std::move(done)));
  }
  void Read(const Context& context, coord::Query&& query, std::function<void(Result<coord::Answer>)> done) override {
    space_->Read(context, std::move(query), PinUntilCalled(std::move(done)));
  }
  void Admit(const Context& context, coord::Privilege right, std::function<void(coord::AuthResult)> done) override {
    space_->Admit(context, right, PinUntilCalled(std::move(done)));
  }
  coord::WatchHandle Watch(const Context& context, coord::WatchRequest request, coord::WatchSink* sink,
                           std::function<void(Result<Revision>)> created) override {
    pin_ = strand_.Pin();
    return space_->Watch(context, std::move(request), sink, std::move(created));
  }
  void CancelWatch(coord::WatchHandle watch) override { space_->CancelWatch(watch); }
  void AskProgress(std::vector<coord::WatchHandle> watches,
                   std::function<void(std::optional<Revision>)> done) override {
    space_->AskProgress(std::move(watches), PinUntilCalled(std::move(done)));
  }
  void ResumeWatches() override {
    if (pin_ != nullptr) space_->ResumeWatches();
  }
  coord::ClusterView cluster() const override {
    strand_.Reclaim();
    return space_->cluster();
  }
  void MoveLeader(const Context& context, ReplicaId to, std::function<void(Status)> done) override {
    space_->MoveLeader(context, to, PinUntilCalled(std::move(done)));
  }
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override {
    pin_ = strand_.Pin();
    return space_->OpenSnapshot(format);
  }

 private:
  template <class Value>
  std::function<void(Value)> PinUntilCalled(std::function<void(Value)> done) const {
    return [pin = strand_.Pin(), done = std::move(done)](Value value) { done(std::move(value)); };
  }

  worker::Strand& strand_;
  const std::shared_ptr<coord::Backend> space_;
  std::shared_ptr<const void> pin_;
};

}  // namespace quorate::spaces::forwarding
