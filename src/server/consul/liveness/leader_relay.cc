#include "server/consul/liveness/leader_relay.h"

#include <utility>

#include "base/codec.h"

namespace quorate::server::consul {
namespace {

constexpr NodeRelay::MessageType kHeartbeatBatch = 2;  // The group's id, and then each node's key.
constexpr std::uint64_t kHeartbeatReplyTimeoutNs = kSecond;
constexpr NodeRelay::MessageType kLeadershipTransfer = 3;  // The id of the next leader.
constexpr std::uint64_t kTransferReplyTimeoutNs = 15 * kSecond;

}  // namespace

LeaderRelay::LeaderRelay(spaces::SpaceContext& context, std::function<AgentMonitor*(GroupId)> find_monitor,
                         MoveLeader move_leader)
    : find_monitor_(std::move(find_monitor)),
      move_leader_(std::move(move_leader)),
      relay_(context, spaces::Channel::kAgents, std::bind_front(&LeaderRelay::OnRequest, this)) {}

AgentMonitor::Sender LeaderRelay::SenderFor(GroupId group) {
  return [this, group](ReplicaId leader, const coord::consul::Strings& node_keys, AgentMonitor::Done done) {
    Writer out;
    out.PutId(group);
    for (const std::string& key : node_keys) out.PutBytes(key);
    auto on_reply = [done = std::move(done)](const Result<std::string>& reply) { done(reply.ok()); };
    relay_.SendRequest(NodeIdOf(leader), kHeartbeatBatch, out.str(), std::move(on_reply), kHeartbeatReplyTimeoutNs);
  };
}

void LeaderRelay::RequestTransfer(ReplicaId leader, ReplicaId to, Done done) {
  Writer out;
  out.PutId(to);
  auto on_reply = [done = std::move(done)](const Result<std::string>& reply) { done(reply.status()); };
  relay_.SendRequest(NodeIdOf(leader), kLeadershipTransfer, out.str(), std::move(on_reply), kTransferReplyTimeoutNs);
}

void LeaderRelay::OnRequest(NodeRelay::MessageType type, const std::string& request, const NodeRelay::ReplyFn& reply) {
  if (type == kHeartbeatBatch) {
    OnBatch(request, reply);
  } else if (type == kLeadershipTransfer) {
    move_leader_(Reader(request).GetId<ReplicaId>(), [reply](const Status& moved) {
      reply(moved.ok() ? Result<std::string>("") : Result<std::string>(moved));
    });
  } else {
    reply(Status::Unavailable("this node does not know the request"));
  }
}

void LeaderRelay::OnBatch(const std::string& request, const NodeRelay::ReplyFn& reply) {
  Reader in(request);
  const auto group = in.GetId<GroupId>();
  coord::consul::Strings node_keys;
  while (!in.AtEnd()) node_keys.emplace_back(in.GetBytes());
  AgentMonitor* monitor = in.ok() ? find_monitor_(group) : nullptr;
  if (monitor != nullptr && monitor->Receive(node_keys)) {
    reply(std::string());
  } else {
    reply(Status::Unavailable("this node does not lead the group"));
  }
}

}  // namespace quorate::server::consul
