// Courier: how one space's messages reach desks, and come back from the one here, from whichever reactor it is on.
//
// Owned by SpaceBackend, used by its parts. Thread rule: the space's strand.
// Invariant: lanes are home's. While the space is lent they count as having room; when one has not, it is recalled.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "spaces/forwarding/forwarding_context.h"

namespace quorate::spaces::forwarding {

class SpaceChannel {
 public:
  using Receiver = std::function<void(ReplicaId node, const Bytes& message)>;

  SpaceChannel(ForwardingContext& context, GroupId group, Receiver receiver)
      : context_(context),
        group_(group),
        strand_(context.space_context.StrandOf(group)),
        receiver_(std::move(receiver)) {}

  ForwardingContext& context() const { return context_; }
  GroupId group() const { return group_; }
  worker::Strand& strand() const { return *strand_; }
  LinkId LinkOf(ReplicaId node) const;

  void Post(std::function<void()> task) const;
  // This node's own desk hears it at once, so that nothing overtakes it; what that says comes in a later turn.
  void SendToServer(ReplicaId node, std::string message);
  void SendFromServer(ReplicaId node, std::string message);
  void Deliver(ReplicaId node, const Bytes& message);  // at home: what a lane has brought

  bool HasCapacity(ReplicaId node) const { return strand_->offloaded() || context_.mux.HasCapacity(node, group_); }
  bool IsCongested(ReplicaId node) const;  // more would only wait

 private:
  void Send(ReplicaId node, std::string message);

  ForwardingContext& context_;
  const GroupId group_;
  const std::shared_ptr<worker::Strand> strand_;
  const Receiver receiver_;
  // Bytes on their way to home. Tasks hold it weakly, and so know whether this is there.
  const std::shared_ptr<std::atomic<std::uint64_t>> in_flight_bytes_ = std::make_shared<std::atomic<std::uint64_t>>(0);
};

}  // namespace quorate::spaces::forwarding
