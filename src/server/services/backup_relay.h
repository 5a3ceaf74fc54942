// BackupRelay sends backup requests to any node, including this one, so that a client needs to reach only one node.
//
// Runs on the main thread. While the relay exists, each request gets exactly one reply.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/lifetime_guard.h"
#include "spaces/replicas/space_context.h"

namespace quorate::server {

class BackupRelay final : private spaces::ChannelListener {
 public:
  // A frame consists of the type, a request id (varint) and the message (byte string). A reply has a status code before
  // the message.
  enum class MessageType : std::uint8_t { kReply = 1, kPin = 2, kRenew = 3, kRead = 4, kListDeleted = 5, kUnpin = 6 };
  using ReplyFn = std::function<void(Result<std::string>)>;
  using Handler = std::function<void(MessageType, const std::string& request, const ReplyFn&)>;

  BackupRelay(spaces::SpaceContext& context, Handler handler);
  ~BackupRelay() override;
  BackupRelay(const BackupRelay&) = delete;
  BackupRelay& operator=(const BackupRelay&) = delete;

  // Runs the handler of `node` and passes its result to `reply`. If the node is unreachable, loses its link, or does
  // not answer within 30 s, a later Tick fails the request with kAborted.
  void SendRequest(NodeId node, MessageType type, const std::string& request, ReplyFn reply);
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
  const Handler handler_;
  // Keyed by request id. The ids are random, because a late reply may be meant for an earlier incarnation of this node.
  std::map<std::uint64_t, PendingRequest> pending_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
