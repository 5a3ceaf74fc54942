#include "server/consul/liveness/heartbeat_relay.h"

#include <utility>

#include "base/codec.h"

namespace quorate::server::consul {
namespace {

constexpr NodeRelay::MessageType kHeartbeatBatch = 2;  // The group's id, and then each node's key.
constexpr std::uint64_t kHeartbeatReplyTimeoutNs = kSecond;

}  // namespace

HeartbeatRelay::HeartbeatRelay(spaces::SpaceContext& context, std::function<AgentMonitor*(GroupId)> find_monitor)
    : find_monitor_(std::move(find_monitor)),
      relay_(context, spaces::Channel::kAgents, std::bind_front(&HeartbeatRelay::OnBatch, this)) {}

AgentMonitor::Sender HeartbeatRelay::SenderFor(GroupId group) {
  return [this, group](ReplicaId leader, const coord::consul::Strings& node_keys, AgentMonitor::Done done) {
    Writer out;
    out.PutId(group);
    for (const std::string& key : node_keys) out.PutBytes(key);
    auto on_reply = [done = std::move(done)](const Result<std::string>& reply) { done(reply.ok()); };
    relay_.SendRequest(NodeIdOf(leader), kHeartbeatBatch, out.str(), std::move(on_reply), kHeartbeatReplyTimeoutNs);
  };
}

void HeartbeatRelay::OnBatch(NodeRelay::MessageType type, const std::string& request, const NodeRelay::ReplyFn& reply) {
  Reader in(request);
  const auto group = in.GetId<GroupId>();
  coord::consul::Strings node_keys;
  while (!in.AtEnd()) node_keys.emplace_back(in.GetBytes());
  AgentMonitor* monitor = type == kHeartbeatBatch && in.ok() ? find_monitor_(group) : nullptr;
  if (monitor != nullptr && monitor->Receive(node_keys)) {
    reply(std::string());
  } else {
    reply(Status::Unavailable("this node does not lead the group"));
  }
}

}  // namespace quorate::server::consul
