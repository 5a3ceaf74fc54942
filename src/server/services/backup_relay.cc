#include "server/services/backup_relay.h"

#include <utility>
#include <vector>

#include "base/time_units.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kRelayTimeoutNs = 30 * kSecond;

Writer RelayFrame(BackupRelay::MessageType type, std::uint64_t request_id) {
  Writer out = spaces::PeerRouter::NewFrame(spaces::Channel::kBackups);
  out.Put8(static_cast<std::uint8_t>(type));
  out.PutVarint(request_id);
  return out;
}

}  // namespace

BackupRelay::BackupRelay(spaces::SpaceContext& context, Handler handler)
    : context_(context), handler_(std::move(handler)) {
  context_.router.Listen(spaces::Channel::kBackups, this);
}

BackupRelay::~BackupRelay() {
  context_.router.Listen(spaces::Channel::kBackups, nullptr);
}

void BackupRelay::SendRequest(NodeId node, MessageType type, const std::string& request, ReplyFn reply) {
  const std::uint64_t request_id = context_.random.Next();
  const bool reachable = node && context_.NodeOf(node) == node && context_.IsReachable(node);
  pending_[request_id] = {node, reachable ? context_.now_ns() + kRelayTimeoutNs : 0, std::move(reply)};
  if (node == context_.self) return handler_(type, request, MakeReplyFn(node, request_id));
  Writer out = RelayFrame(type, request_id);
  out.PutBytes(request);
  if (reachable) context_.router.Send(node, std::move(out));
}

BackupRelay::ReplyFn BackupRelay::MakeReplyFn(NodeId node, std::uint64_t request_id) {
  return lifetime_.Guard([this, node, request_id](Result<std::string> reply) {
    if (node == context_.self) return OnReply(node, request_id, std::move(reply));
    Writer out = RelayFrame(MessageType::kReply, request_id);
    out.Put8(static_cast<std::uint8_t>(reply.status().code()));
    out.PutBytes(reply.ok() ? *reply : reply.status().message());
    context_.router.Send(node, std::move(out));
  });
}

void BackupRelay::OnFrame(NodeId node, Bytes body) {
  Reader in(body.view());
  const auto type = static_cast<MessageType>(in.Get8());
  const std::uint64_t request_id = in.GetVarint();
  const auto code = static_cast<StatusCode>(type == MessageType::kReply ? in.Get8() : 0);
  std::string message(in.GetBytes());
  if (!in.Done() || code > StatusCode::kUnauthenticated) return;
  if (type != MessageType::kReply) return handler_(type, message, MakeReplyFn(node, request_id));
  if (code != StatusCode::kOk) return OnReply(node, request_id, Status(code, std::move(message)));
  OnReply(node, request_id, std::move(message));
}

void BackupRelay::OnReply(NodeId node, std::uint64_t request_id, Result<std::string> reply) {
  const auto pending = pending_.find(request_id);
  if (pending != pending_.end() && pending->second.node == node)
    pending_.extract(pending).mapped().reply(std::move(reply));
}

void BackupRelay::OnLinkDown(NodeId node) {
  for (auto& [request_id, pending] : pending_) {
    if (pending.node == node) pending.deadline_ns = 0;
  }
}

void BackupRelay::Tick() {
  std::vector<std::pair<NodeId, std::uint64_t>> expired;
  for (const auto& [request_id, pending] : pending_) {
    if (pending.deadline_ns <= context_.now_ns()) expired.emplace_back(pending.node, request_id);
  }
  for (const auto& [node, request_id] : expired)
    OnReply(node, request_id, Status(StatusCode::kAborted, "quorate: the node that has it does not answer"));
}

}  // namespace quorate::server
