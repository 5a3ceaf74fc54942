#include "server/services/node_relay.h"

#include <utility>
#include <vector>

#include "requests/request.h"

namespace quorate::server {
namespace {

Writer RelayFrame(spaces::Channel channel, NodeRelay::MessageType type, std::uint64_t request_id) {
  Writer out = spaces::PeerRouter::NewFrame(channel);
  out.Put8(type);
  out.PutVarint(request_id);
  return out;
}

}  // namespace

NodeRelay::NodeRelay(spaces::SpaceContext& context, spaces::Channel channel, Handler handler)
    : context_(context), channel_(channel), handler_(std::move(handler)) {
  context_.router.Listen(channel_, this);
}

NodeRelay::~NodeRelay() {
  context_.router.Listen(channel_, nullptr);
}

void NodeRelay::SendRequest(NodeId node, MessageType type, const std::string& request, ReplyFn reply,
                            std::uint64_t timeout_ns) {
  const std::uint64_t request_id = context_.random.Next();
  const bool reachable = node && context_.NodeOf(node) == node && context_.IsReachable(node);
  pending_[request_id] = {node, reachable ? context_.now_ns() + timeout_ns : 0, std::move(reply)};
  if (node == context_.self) return handler_(type, request, MakeReplyFn(node, request_id));
  Writer out = RelayFrame(channel_, type, request_id);
  out.PutBytes(request);
  if (reachable) context_.router.Send(node, std::move(out));
}

void NodeRelay::AskAllNodes(MessageType type, const std::string& request, std::uint64_t timeout_ns,
                            const std::function<void(const Replies&)>& done, const std::set<std::string>& skipped) {
  const std::vector<coord::MemberInfo> members = context_.system_group.backend().members();
  const auto replies = std::make_shared<Replies>();
  for (const coord::MemberInfo& member : members) {
    const std::string name = requests::EscapeText(member.name);
    const auto collect = [replies, done, name, expected = members.size()](Result<std::string> reply) {
      if (reply.ok()) {
        replies->messages.push_back(*std::move(reply));
      } else {
        replies->missing_members.push_back(name);
      }
      if (replies->messages.size() + replies->missing_members.size() == expected) done(*replies);
    };
    if (skipped.contains(name)) {
      collect(Status::Unavailable("skipped"));
    } else {
      SendRequest(NodeIdOf(member.id), type, request, collect, timeout_ns);
    }
  }
}

NodeRelay::ReplyFn NodeRelay::MakeReplyFn(NodeId node, std::uint64_t request_id) {
  return lifetime_.Guard([this, node, request_id](Result<std::string> reply) {
    if (node == context_.self) return OnReply(node, request_id, std::move(reply));
    Writer out = RelayFrame(channel_, kReply, request_id);
    out.Put8(static_cast<std::uint8_t>(reply.status().code()));
    out.PutBytes(reply.ok() ? *reply : reply.status().message());
    context_.router.Send(node, std::move(out));
  });
}

void NodeRelay::OnFrame(NodeId node, Bytes body) {
  Reader in(body.view());
  const MessageType type = in.Get8();
  const std::uint64_t request_id = in.GetVarint();
  const auto code = static_cast<StatusCode>(type == kReply ? in.Get8() : 0);
  std::string message(in.GetBytes());
  if (!in.Done() || code > StatusCode::kUnauthenticated) return;
  if (type != kReply) return handler_(type, message, MakeReplyFn(node, request_id));
  if (code != StatusCode::kOk) return OnReply(node, request_id, Status(code, std::move(message)));
  OnReply(node, request_id, std::move(message));
}

void NodeRelay::OnReply(NodeId node, std::uint64_t request_id, Result<std::string> reply) {
  const auto pending = pending_.find(request_id);
  if (pending != pending_.end() && pending->second.node == node)
    pending_.extract(pending).mapped().reply(std::move(reply));
}

void NodeRelay::OnLinkDown(NodeId node) {
  for (auto& [request_id, pending] : pending_) {
    if (pending.node == node) pending.deadline_ns = 0;
  }
}

void NodeRelay::Tick() {
  std::vector<std::pair<NodeId, std::uint64_t>> expired;
  for (const auto& [request_id, pending] : pending_) {
    if (pending.deadline_ns <= context_.now_ns()) expired.emplace_back(pending.node, request_id);
  }
  for (const auto& [node, request_id] : expired)
    OnReply(node, request_id, Status(StatusCode::kAborted, "quorate: the node that has it does not answer"));
}

}  // namespace quorate::server
