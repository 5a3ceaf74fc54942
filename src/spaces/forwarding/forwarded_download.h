// ForwardedDownload reads a snapshot from a ForwardingServer, one chunk at a time. All chunks come from the replica
// that served the first chunk; if that replica becomes unavailable, the download fails.
//
// Runs on the main thread. It keeps its SpaceBackend alive.
#pragma once

#include <memory>
#include <utility>

#include "base/lifetime_guard.h"
#include "spaces/forwarding/forwarded_calls.h"

namespace quorate::spaces::forwarding {

class ForwardedDownload final : public coord::SnapshotDownload {
 public:
  ForwardedDownload(std::shared_ptr<coord::Backend> backend, SpaceRoute& route, ForwardedCalls& calls, std::uint64_t id,
                    coord::SnapshotFormat format)
      : backend_(std::move(backend)), route_(route), calls_(calls), id_(id), format_(format) {}
  ~ForwardedDownload() override {
    done_ = nullptr;
    calls_.Fail(call_, SnapshotInterruptedError());
    if (node_) route_.Send(node_, Encode(MessageType::kCancel, id_));
  }

  std::uint64_t size_estimate_bytes() const override { return estimate_bytes_; }
  void Next(std::function<void(Result<Piece>)> done) override {
    done_ = std::move(done);
    auto on_reply =
        lifetime_.Guard([this](const Status& status, WireCodec& in, NodeId from) { OnReply(status, in, from); });
    call_ = calls_.Add(
        {MessageType::kSnapshotChunk, {}, Encode(id_, std::exchange(format_, {})), std::move(on_reply), false, node_});
  }

 private:
  void OnReply(const Status& status, WireCodec& in, NodeId from) {
    if (from) node_ = from;
    const auto done = std::exchange(done_, nullptr);
    if (!done) return;
    if (!status.ok()) return done(status);
    Piece chunk;
    in.Get(&estimate_bytes_, &chunk.bytes, &chunk.last) ? done(std::move(chunk)) : done(MalformedMessageError());
  }

  const std::shared_ptr<coord::Backend> backend_;
  SpaceRoute& route_;
  ForwardedCalls& calls_;
  const std::uint64_t id_;
  std::optional<coord::SnapshotFormat> format_;  // Sent with the first request only, which opens the snapshot.
  NodeId node_;
  std::uint64_t call_ = kNoId;
  std::uint64_t estimate_bytes_ = 0;
  std::function<void(Result<Piece>)> done_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces::forwarding
