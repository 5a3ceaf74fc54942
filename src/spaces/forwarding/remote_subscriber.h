// Guest: what a copy holds for one node that passes its clients on to it: their watches and their waits for tickets.
//
// Owned by Desk, and gone before the copy. Thread rule: the space's strand.
// Invariant: nothing is taken from the hub for a watch that has kWatchWindowBytes under way, nor for any while the lane
// is full. Those keep their position there.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "spaces/forwarding/space_channel.h"
#include "spaces/forwarding/wire_codec.h"

namespace quorate::spaces::forwarding {

inline constexpr std::uint64_t kWatchWindowBytes = 256 << 10;

struct StartedWatch {
  Status status;
  Revision revision = 0;
  coord::WatchHandle handle = 0;
};
// One that names no start begins behind `seen`, also where the copy has not come so far.
StartedWatch StartWatch(Replica& replica, const coord::RequestContext& context, coord::WatchRequest request,
                        Revision seen_revision, coord::WatchSink* sink);

class RemoteSubscriber {
 public:
  RemoteSubscriber(SpaceChannel& channel, Replica& replica, ReplicaId node)
      : channel_(channel), replica_(replica), node_(node) {}
  ~RemoteSubscriber();
  RemoteSubscriber(const RemoteSubscriber&) = delete;
  RemoteSubscriber& operator=(const RemoteSubscriber&) = delete;

  void AddWatch(std::uint64_t id, WireCodec& in);
  void OnWatchAck(std::uint64_t id, WireCodec& in);
  void OnDrained();
  std::optional<Revision> Progress(const std::vector<std::uint64_t>& ids) const;
  void UpdateWatchProgress();  // tells how far the watches are, those without events too

  // A wait is expected first, so that it can be dropped while the copy catches up. `done` is not called then.
  bool RegisterWait(std::uint64_t id, coord::TicketId ticket);  // false: it is already
  void AwaitLockTicket(std::uint64_t id, const coord::RequestContext& context, coord::AwaitTicket query,
                       std::function<void(Result<coord::Answer>)> done);
  void Cancel(std::uint64_t id);
  std::size_t held_count() const { return streams_.size() + waits_.size(); }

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
  const ReplicaId node_;
  std::map<std::uint64_t, WatchStream> streams_;
  std::map<std::uint64_t, coord::CancelAwaitTicket> waits_;
  bool was_congested_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces::forwarding
