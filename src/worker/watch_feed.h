// WatchFeed is the group's side of one worker thread's watches; WorkerWatches is the other side. It registers the
// watches with the group's watch hub and sends their events to the worker. If consecutive watches receive the same
// events, the events are sent once with a list of those watches.
//
// It applies backpressure: a stream gets no events while it is full or has more than kStreamBytesMax in flight, and no
// stream does while the worker has more than kWorkerBytesMax in flight. The watches keep their positions in the hub.
//
// Runs on the group's executor, except where noted.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "coord/backend.h"
#include "worker/thread_bridge.h"

namespace quorate::worker {

class WatchFeed {
 public:
  static constexpr std::uint64_t kStreamBytesMax = 256 << 10;
  static constexpr std::uint64_t kWorkerBytesMax = 8 << 20;

  // Represents one sink of the worker in the watch hub. It must live until no task in flight refers to it.
  class Stream final : public coord::WatchSink {
   public:
    explicit Stream(WatchFeed& feed) : feed_(feed) {}
    void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override;
    void OnCompacted(std::int64_t id, Revision compact_revision) override;
    bool CanTake() const override;

    std::atomic<bool> full = false;  // Set by the worker thread.

   private:
    friend WatchFeed;
    WatchFeed& feed_;
    std::atomic<std::uint64_t> in_flight_bytes_ = 0;
  };
  // Called on the worker thread. All watch handles in this interface and in WatchFeed's are those of the worker.
  class Receiver {
   public:
    virtual ~Receiver() = default;
    virtual void OnEvents(coord::WatchHandle watch, Revision revision, std::vector<coord::WatchEvent> events) = 0;
    virtual void OnCompacted(coord::WatchHandle watch, Revision compact_revision) = 0;
  };

  WatchFeed(coord::Backend& group, ThreadBridge& bridge, Receiver& receiver)
      : group_(group), bridge_(bridge), receiver_(receiver) {}
  ~WatchFeed();

  // Starts a watch. Replaces an existing watch with the same handle.
  void Add(coord::WatchHandle watch, const coord::RequestContext& context, coord::WatchRequest request, Stream* stream,
           std::function<void(Result<Revision>)> created);
  void Cancel(coord::WatchHandle watch);
  void RequestProgress(std::vector<coord::WatchHandle> watches, std::function<void(std::optional<Revision>)> done);
  void Resume() { group_.ResumeWatches(); }
  // Whether the worker has so many undelivered events that further ones would delay its replies. If so, the group's
  // watches are resumed once the worker has delivered them.
  bool HasBacklog();

 private:
  struct Delivery;

  void NotifyCreated(coord::WatchHandle watch, Result<Revision> result);
  void Send(Stream& stream, coord::WatchHandle watch, Revision revision, std::vector<coord::WatchEvent> events);
  void Deliver(Delivery& delivery);  // Runs on the worker thread.
  void ResumeAfterDelivery();

  coord::Backend& group_;
  ThreadBridge& bridge_;
  Receiver& receiver_;
  absl::btree_map<coord::WatchHandle, coord::WatchHandle> hub_handles_;
  // For watches that are not yet confirmed. Confirmation is asynchronous if the replica is on another node.
  absl::btree_map<coord::WatchHandle, std::function<void(Result<Revision>)>> creation_callbacks_;
  Delivery* last_delivery_ = nullptr;  // Valid while the mailbox's version is last_mailbox_version_.
  std::uint64_t last_mailbox_version_ = 0;
  bool resume_scheduled_ = false;
  std::atomic<std::size_t> undelivered_ = 0;
  std::atomic<std::uint64_t> in_flight_bytes_ = 0;
};

}  // namespace quorate::worker
