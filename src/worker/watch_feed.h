// WatchFeed: home's half of an edge's watches. It stands in for the edge's sinks at the hub, and sends on what they are
// given: events that several watches get cross once, with the list of these.
//
// Owned by Watches, the edge's half. Thread rule: home's thread, unless it says otherwise.
// Invariant: nothing is taken from the hub for a stream that is full or has kStreamBytesMax under way, nor for any
// while the edge has kEdgeBytesMax. Those watches keep their position at the hub.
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

  // For one sink of the edge. It lives until nothing is under way for it.
  class Stream final : public coord::WatchSink {
   public:
    explicit Stream(WatchFeed& feed) : feed_(feed) {}
    void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override;
    void OnCompacted(std::int64_t id, Revision compact_revision) override;
    bool CanTake() const override;

    std::atomic<bool> full = false;  // said by the edge

   private:
    friend WatchFeed;
    WatchFeed& feed_;
    std::atomic<std::uint64_t> in_flight_bytes_ = 0;
  };
  // Called on the edge's thread. Handles are the edge's throughout.
  class Receiver {
   public:
    virtual ~Receiver() = default;
    virtual void OnEvents(coord::WatchHandle watch, Revision revision, std::vector<coord::WatchEvent> events) = 0;
    virtual void OnCompacted(coord::WatchHandle watch, Revision compact_revision) = 0;
  };

  WatchFeed(coord::Backend& group, ThreadBridge& bridge, Receiver& receiver)
      : group_(group), bridge_(bridge), receiver_(receiver) {}
  ~WatchFeed();

  // In the place of the one that has this handle, if there is one.
  void Add(coord::WatchHandle watch, const coord::RequestContext& context, coord::WatchRequest request, Stream* stream,
           std::function<void(Result<Revision>)> created);
  void Cancel(coord::WatchHandle watch);
  void RequestProgress(std::vector<coord::WatchHandle> watches, std::function<void(std::optional<Revision>)> done);
  void Resume() { group_.ResumeWatches(); }
  // Whether the edge has yet to reach so many watches that answers would wait behind more. If so, the hub is resumed
  // when it has.
  bool HasBacklog();

 private:
  struct Delivery;

  void NotifyCreated(coord::WatchHandle watch, Result<Revision> result);
  void Send(Stream& stream, coord::WatchHandle watch, Revision revision, std::vector<coord::WatchEvent> events);
  void Deliver(Delivery& delivery);  // on the edge's thread
  void ResumeAfterDelivery();

  coord::Backend& group_;
  ThreadBridge& bridge_;
  Receiver& receiver_;
  absl::btree_map<coord::WatchHandle, coord::WatchHandle> hub_handles_;
  absl::btree_map<coord::WatchHandle, std::function<void(Result<Revision>)>>
      creation_callbacks_;             // perhaps on another node
  Delivery* last_delivery_ = nullptr;  // good while the mailbox has last_mark_
  std::uint64_t last_mailbox_version_ = 0;
  bool resume_scheduled_ = false;
  std::atomic<std::size_t> undelivered_ = 0;
  std::atomic<std::uint64_t> in_flight_bytes_ = 0;
};

}  // namespace quorate::worker
