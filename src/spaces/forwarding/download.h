// Download: a snapshot that is read from a desk, piece by piece. It stays with the copy that gave the first.
//
// Made by SpaceBackend, which it holds. Thread rule: the home thread.
#pragma once

#include <memory>
#include <utility>

#include "spaces/forwarding/calls.h"

namespace quorate::fleet::remote {

class Download final : public coord::SnapshotDownload {
 public:
  Download(std::shared_ptr<coord::Backend> of, Route& route, Calls& calls, std::uint64_t id,
           coord::SnapshotFormat format)
      : of_(std::move(of)), route_(route), calls_(calls), id_(id), format_(format) {}
  ~Download() override {
    done_ = nullptr;
    calls_.End(call_, SnapshotBrokeOff());
    if (node_) route_.Send(node_, Encode(MessageType::kDrop, id_));
  }

  std::uint64_t size_estimate_bytes() const override { return estimate_bytes_; }
  void Next(std::function<void(Result<Piece>)> done) override {
    done_ = std::move(done);
    auto on_reply = [this, alive = std::weak_ptr(alive_)](const Status& status, Wire& in, ReplicaId from) {
      if (!alive.expired()) OnReply(status, in, from);
    };
    call_ = calls_.Add({MessageType::kPiece, {}, Encode(id_, std::exchange(format_, {})), std::move(on_reply), false, node_});
  }

 private:
  void OnReply(const Status& status, Wire& in, ReplicaId from) {
    if (from) node_ = from;
    const auto done = std::exchange(done_, nullptr);
    if (!done) return;
    if (!status.ok()) return done(status);
    Piece piece;
    in.Get(&estimate_bytes_, &piece.bytes, &piece.last) ? done(std::move(piece)) : done(Unreadable());
  }

  const std::shared_ptr<coord::Backend> of_;
  Route& route_;
  Calls& calls_;
  const std::uint64_t id_;
  std::optional<coord::SnapshotFormat> format_;  // until it is opened
  ReplicaId node_;
  std::uint64_t call_ = kNoId;
  std::uint64_t estimate_bytes_ = 0;
  std::function<void(Result<Piece>)> done_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::fleet::remote
