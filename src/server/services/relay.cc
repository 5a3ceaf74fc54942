#include "server/services/relay.h"

#include <utility>
#include <vector>

namespace quorate::server::spaces {
namespace {

constexpr std::uint64_t kRelayNs = 30'000'000'000;

Writer RelayFrame(BackupRelay::Word word, std::uint64_t number) {
  Writer out = fleet::Router::Frame(fleet::Channel::kBackups);
  out.Put8(static_cast<std::uint8_t>(word));
  out.PutVarint(number);
  return out;
}

}  // namespace

BackupRelay::BackupRelay(fleet::SpaceContext& context, Serve serve) : context_(context), serve_(std::move(serve)) {
  context_.router.Listen(fleet::Channel::kBackups, this);
}

BackupRelay::~BackupRelay() {
  context_.router.Listen(fleet::Channel::kBackups, nullptr);
}

void BackupRelay::SendRequest(ReplicaId node, Word word, const std::string& request, ReplyFn reply) {
  const std::uint64_t number = context_.random.Next();
  const bool there = node && context_.NodeOf(node) == node && context_.Hears(node);
  pending_[number] = {node, there ? context_.now_ns() + kRelayNs : 0, std::move(reply)};
  if (node == context_.self) return serve_(word, request, MakeReplyFn(node, number));
  Writer out = RelayFrame(word, number);
  out.PutBytes(request);
  if (there) context_.router.Send(node, std::move(out));
}

BackupRelay::ReplyFn BackupRelay::MakeReplyFn(ReplicaId node, std::uint64_t number) {
  return [this, node, number, alive = std::weak_ptr(alive_)](Result<std::string> reply) {
    if (alive.expired()) return;
    if (node == context_.self) return OnReply(node, number, std::move(reply));
    Writer out = RelayFrame(Word::kReply, number);
    out.Put8(static_cast<std::uint8_t>(reply.status().code()));
    out.PutBytes(reply.ok() ? *reply : reply.status().message());
    context_.router.Send(node, std::move(out));
  };
}

void BackupRelay::OnFrame(ReplicaId node, Bytes body) {
  Reader in(body.view());
  const auto word = static_cast<Word>(in.Get8());
  const std::uint64_t number = in.GetVarint();
  const auto code = static_cast<StatusCode>(word == Word::kReply ? in.Get8() : 0);
  std::string message(in.GetBytes());
  if (!in.Done() || code > StatusCode::kUnauthenticated) return;
  if (word != Word::kReply) return serve_(word, message, MakeReplyFn(node, number));
  if (code != StatusCode::kOk) return OnReply(node, number, Status(code, std::move(message)));
  OnReply(node, number, std::move(message));
}

void BackupRelay::OnReply(ReplicaId node, std::uint64_t number, Result<std::string> reply) {
  const auto pending = pending_.find(number);
  if (pending != pending_.end() && pending->second.node == node) pending_.extract(pending).mapped().reply(std::move(reply));
}

void BackupRelay::OnLinkDown(ReplicaId node) {
  for (auto& [number, pending] : pending_) {
    if (pending.node == node) pending.deadline_ns = 0;
  }
}

void BackupRelay::Tick() {
  std::vector<std::pair<ReplicaId, std::uint64_t>> over;
  for (const auto& [number, pending] : pending_) {
    if (pending.deadline_ns <= context_.now_ns()) over.emplace_back(pending.node, number);
  }
  for (const auto& [node, number] : over)
    OnReply(node, number, Status(StatusCode::kAborted, "quorate: the node that has it does not answer"));
}

}  // namespace quorate::server::spaces
