// RemoteSubscriber holds the watches, lock waits and revision pins that one node has forwarded to the local replica of
// a space.
//
// It applies backpressure: a watch receives no events while it has kWatchWindowBytes unacknowledged, or while the
// space's queue to that node is congested. The watch keeps its position in the replica's watch hub, so it misses
// nothing.
//
// Runs on the space's strand. It must be destroyed before the replica.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/lifetime_guard.h"
#include "spaces/forwarding/space_channel.h"
#include "spaces/forwarding/wire_codec.h"

namespace quorate::spaces::forwarding {

inline constexpr std::uint64_t kWatchWindowBytes = 256 << 10;

struct StartedWatch {
  Status status;
  Revision revision = 0;
  coord::WatchHandle handle = 0;
};
// Starts a watch on `replica`. A watch without a start revision starts after the replica's revision or after
// `seen_revision`, whichever is higher.
StartedWatch StartWatch(Replica& replica, const coord::RequestContext& context, coord::WatchRequest request,
                        Revision seen_revision, coord::WatchSink* sink);

class RemoteSubscriber {
 public:
  RemoteSubscriber(SpaceChannel& channel, Replica& replica, NodeId node)
      : channel_(channel), replica_(replica), node_(node) {}
  ~RemoteSubscriber();
  RemoteSubscriber(const RemoteSubscriber&) = delete;
  RemoteSubscriber& operator=(const RemoteSubscriber&) = delete;

  void AddWatch(std::uint64_t id, WireCodec& in);
  void OnWatchAck(std::uint64_t id, WireCodec& in);
  void OnDrained();
  // Returns the replica's revision if all of these watches have been sent every event up to it, and nullopt otherwise.
  std::optional<Revision> Progress(const std::vector<std::uint64_t>& ids) const;
  // Reports the current revision to the node, so that watches without events advance too.
  void UpdateWatchProgress();

  // Registers a lock wait ahead of AwaitLockTicket, so that the wait can be cancelled while the replica catches up. The
  // `done` callback of a cancelled wait never runs. Returns false if `id` is already registered.
  bool RegisterWait(std::uint64_t id, coord::TicketId ticket);
  void AwaitLockTicket(std::uint64_t id, const coord::RequestContext& context, coord::AwaitTicket query,
                       std::function<void(Result<coord::Answer>)> done);

  // Returns the owner of the pin with this id (store/revision_pins.h). It lives until the node cancels the id.
  std::shared_ptr<coord::RangeCursor> PinOwner(std::uint64_t id);

  void Cancel(std::uint64_t id);
  std::size_t held_count() const { return streams_.size() + waits_.size() + pin_owners_.size(); }

 private:
  struct WatchStream final : coord::WatchSink {
    explicit WatchStream(RemoteSubscriber& owner) : subscriber(owner) {}
    void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override;
    void OnCompacted(std::int64_t id, Revision compact_revision) override;
    bool CanTake() const override;

    RemoteSubscriber& subscriber;
    coord::WatchHandle handle = 0;
    std::uint64_t in_flight_bytes = 0;
  };

  void Send(std::string message) { channel_.SendFromServer(node_, std::move(message)); }
  coord::Machine& machine() const { return replica_.host().machine(); }

  SpaceChannel& channel_;
  Replica& replica_;
  const NodeId node_;
  std::map<std::uint64_t, WatchStream> streams_;
  std::map<std::uint64_t, coord::CancelAwaitTicket> waits_;
  std::map<std::uint64_t, std::shared_ptr<coord::RangeCursor>> pin_owners_;
  bool was_congested_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces::forwarding
