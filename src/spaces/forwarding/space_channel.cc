#include "spaces/forwarding/space_channel.h"

#include <utility>

namespace quorate::spaces::forwarding {

LinkId SpaceChannel::LinkOf(NodeId node) const {
  return context_.space_context.router.LinkOf(node);
}

void SpaceChannel::Post(std::function<void()> task) const {
  strand_->executor().Post(context_.lifetime.Guard(std::move(task)));
}

void SpaceChannel::SendToServer(NodeId node, std::string message) {
  node == context_.space_context.self ? receiver_(node, Bytes(std::move(message))) : Send(node, std::move(message));
}

void SpaceChannel::SendFromServer(NodeId node, std::string message) {
  if (node != context_.space_context.self) return Send(node, std::move(message));
  strand_->executor().Post(
      lifetime_.Guard([this, node, bytes = Bytes(std::move(message))] { receiver_(node, bytes); }));
}

void SpaceChannel::Deliver(NodeId node, const Bytes& message) {
  strand_->RunOnStrand(lifetime_.Guard([this, node, link = LinkOf(node), message] {
    if (LinkOf(node) == link) receiver_(node, message);
  }));
}

void SpaceChannel::Send(NodeId node, std::string message) {
  const bool congested = (*in_flight_bytes_ += message.size()) >= FairMux::kWindowBytes;
  strand_->RunOnMain([&context = context_, &strand = *strand_, in_flight_bytes = in_flight_bytes_, group = group_, node,
                      link = LinkOf(node), congested, message = std::move(message)]() mutable {
    *in_flight_bytes -= message.size();
    if (context.space_context.router.LinkOf(node) == link) context.mux.Send(node, group, std::move(message));
    if (strand.offloaded() && (congested || context.mux.IsCongested(node, group))) strand.Reclaim();
  });
}

bool SpaceChannel::IsCongested(NodeId node) const {
  return *in_flight_bytes_ >= FairMux::kWindowBytes ||
         (!strand_->offloaded() && context_.mux.IsCongested(node, group_));
}

}  // namespace quorate::spaces::forwarding
