#include "spaces/forwarding/courier.h"

#include <utility>

namespace quorate::fleet::remote {

LinkId Courier::LinkOf(ReplicaId node) const {
  return commons_.site.router.LinkOf(node);
}

void Courier::Post(std::function<void()> task) const {
  strand_->executor().Post([task = std::move(task), alive = std::weak_ptr(commons_.alive)] {
    if (!alive.expired()) task();
  });
}

void Courier::ToDesk(ReplicaId node, std::string message) {
  node == commons_.site.self ? receiver_(node, Bytes(std::move(message))) : Send(node, std::move(message));
}

void Courier::FromDesk(ReplicaId node, std::string message) {
  if (node != commons_.site.self) return Send(node, std::move(message));
  strand_->executor().Post([this, node, bytes = Bytes(std::move(message)), alive = std::weak_ptr(in_flight_bytes_)] {
    if (!alive.expired()) receiver_(node, bytes);
  });
}

void Courier::Deliver(ReplicaId node, const Bytes& message) {
  strand_->RunOnStrand([this, node, link = LinkOf(node), message, alive = std::weak_ptr(in_flight_bytes_)] {
    if (!alive.expired() && LinkOf(node) == link) receiver_(node, message);
  });
}

void Courier::Send(ReplicaId node, std::string message) {
  const bool crowded = (*in_flight_bytes_ += message.size()) >= Lanes::kWindowBytes;
  strand_->RunOnMain([&commons = commons_, &strand = *strand_, in_flight_bytes = in_flight_bytes_, group = group_, node,
                   link = LinkOf(node), crowded, message = std::move(message)]() mutable {
    *in_flight_bytes -= message.size();
    if (commons.site.router.LinkOf(node) == link) commons.lanes.Send(node, group, std::move(message));
    if (strand.offloaded() && (crowded || commons.lanes.IsCrowded(node, group))) strand.Reclaim();
  });
}

bool Courier::IsCrowded(ReplicaId node) const {
  return *in_flight_bytes_ >= Lanes::kWindowBytes || (!strand_->offloaded() && commons_.lanes.IsCrowded(node, group_));
}

}  // namespace quorate::fleet::remote
