// SpaceChannel carries the forwarding messages of one space between its strand and the FairMux, which runs on the main
// thread. Messages that are addressed to this node bypass the FairMux. A message is dropped if its link is replaced
// while the message crosses threads.
//
// Runs on the space's strand. An offloaded space cannot inspect the FairMux, so it assumes that its queues have
// capacity. If a queue turns out to be congested, the main thread reclaims the space.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/lifetime_guard.h"
#include "spaces/forwarding/forwarding_context.h"

namespace quorate::spaces::forwarding {

class SpaceChannel {
 public:
  using Receiver = std::function<void(NodeId node, const Bytes& message)>;

  SpaceChannel(ForwardingContext& context, GroupId group, Receiver receiver)
      : context_(context),
        group_(group),
        strand_(context.space_context.StrandOf(group)),
        receiver_(std::move(receiver)) {}

  ForwardingContext& context() const { return context_; }
  GroupId group() const { return group_; }
  worker::Strand& strand() const { return *strand_; }
  LinkId LinkOf(NodeId node) const;

  void Post(std::function<void()> task) const;
  // A message to the local server is delivered synchronously, so that no direct call can overtake it. Messages from the
  // local server are delivered in a later task.
  void SendToServer(NodeId node, std::string message);
  void SendFromServer(NodeId node, std::string message);
  void Deliver(NodeId node, const Bytes& message);  // Called on the main thread with a received message.

  bool HasCapacity(NodeId node) const { return strand_->offloaded() || context_.mux.HasCapacity(node, group_); }
  bool IsCongested(NodeId node) const;  // Whether further messages would only queue up.

 private:
  void Send(NodeId node, std::string message);

  ForwardingContext& context_;
  const GroupId group_;
  const std::shared_ptr<worker::Strand> strand_;
  const Receiver receiver_;
  // Bytes that are on their way to the main thread. Tasks also use a weak reference to it to detect destruction.
  const std::shared_ptr<std::atomic<std::uint64_t>> in_flight_bytes_ = std::make_shared<std::atomic<std::uint64_t>>(0);
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces::forwarding
