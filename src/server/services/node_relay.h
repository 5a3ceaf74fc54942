// NodeRelay sends the requests of one service to any node, including this one, so that a client needs to reach only one
// node.
//
// Runs on the main thread. While the relay exists, each request gets exactly one reply.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "base/time_units.h"
#include "spaces/replicas/space_context.h"

namespace quorate::server {

class NodeRelay final : private spaces::ChannelListener {
 public:
  // A frame consists of the type, a request id (varint) and the message (byte string). A reply has a status code before
  // the message.
  using MessageType = std::uint8_t;
  static constexpr MessageType kReply = 1;  // The service defines the other types.
  using ReplyFn = std::function<void(Result<std::string>)>;
  using Handler = std::function<void(MessageType, const std::string& request, const ReplyFn&)>;

  struct Replies {
    std::vector<std::string> messages;
    std::vector<std::string> missing_members;  // Their names, escaped.
  };

  NodeRelay(spaces::SpaceContext& context, spaces::Channel channel, Handler handler);
  ~NodeRelay() override;
  NodeRelay(const NodeRelay&) = delete;
  NodeRelay& operator=(const NodeRelay&) = delete;

  // Runs the handler of `node` and passes its result to `reply`. If the node is unreachable, loses its link, or does
  // not answer in time, a later Tick fails the request with kAborted.
  void SendRequest(NodeId node, MessageType type, const std::string& request, ReplyFn reply,
                   std::uint64_t timeout_ns = 30 * kSecond);
  // Sends the request to every member. The members in `skipped` count as missing at once.
  void AskAllNodes(MessageType type, const std::string& request, std::uint64_t timeout_ns,
                   const std::function<void(const Replies&)>& done, const std::set<std::string>& skipped = {});
  void Tick();

 private:
  struct PendingRequest {
    NodeId node;
    std::uint64_t deadline_ns = 0;
    ReplyFn reply;
  };
  void OnFrame(NodeId node, Bytes body) override;
  void OnLinkDown(NodeId node) override;
  ReplyFn MakeReplyFn(NodeId node, std::uint64_t request_id);
  void OnReply(NodeId node, std::uint64_t request_id, Result<std::string> reply);

  spaces::SpaceContext& context_;
  const spaces::Channel channel_;
  const Handler handler_;
  // Keyed by request id. The ids are random, because a late reply may be meant for an earlier incarnation of this node.
  std::map<std::uint64_t, PendingRequest> pending_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
