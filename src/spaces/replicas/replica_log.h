// ReplicaLog gives a replica that may be offloaded access to the node's shared log. It passes each operation to the
// main thread in order, and runs the callbacks on the strand. Batches therefore share a sync with those of all other
// groups.
//
// Runs on the space's strand.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "wal/log.h"
#include "worker/strand.h"

namespace quorate::spaces {

class ReplicaLog final : public wal::Journal {
 public:
  using Entries = std::vector<consensus::Entry>;

  ReplicaLog(wal::Log& log, worker::Strand& strand) : log_(log), strand_(strand) {}

  Incarnation incarnation() const override { return log_.incarnation(); }
  // Called only while the replica opens, which happens on the main thread.
  consensus::Recovered TakeRecovered(GroupId group) override { return log_.TakeRecovered(group); }

  void Submit(GroupId group, consensus::WriteBatch batch, std::function<void()> done) override {
    auto on_durable = [weak = strand_.weak_from_this(), done = std::move(done)]() mutable {
      if (const auto strand = weak.lock()) strand->RunOnStrand(std::move(done));
    };
    strand_.RunOnMain([&log = log_, group, batch = std::move(batch), on_durable = std::move(on_durable)]() mutable {
      log.Submit(group, std::move(batch), std::move(on_durable));
    });
  }

  void Load(GroupId group, consensus::LoadLog request, std::function<void(Entries)> done) override {
    // After a peer's restart, every space may load entries at once, and keeps them while the link is congested.
    constexpr std::uint64_t kLoadBytesMax = 512 << 10;
    request.bytes_max = std::min(request.bytes_max, kLoadBytesMax);
    auto on_loaded = [weak = strand_.weak_from_this(), done = std::move(done)](Entries entries) {
      if (const auto strand = weak.lock())
        strand->RunOnStrand([done, entries = std::move(entries)]() mutable { done(std::move(entries)); });
    };
    strand_.RunOnMain(
        [&log = log_, group, request, on_loaded = std::move(on_loaded)] { log.Load(group, request, on_loaded); });
  }

  void Release(GroupId group, const consensus::SnapshotMeta& meta, LogIndex keep_from) override {
    strand_.RunOnMain([&log = log_, group, meta, keep_from] { log.Release(group, meta, keep_from); });
  }

 private:
  wal::Log& log_;
  worker::Strand& strand_;
};

}  // namespace quorate::spaces
