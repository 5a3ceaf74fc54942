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

void BackupRelay::Ask(ReplicaId node, Word word, const std::string& request, Answer answer) {
  const std::uint64_t number = context_.random.Next();
  const bool there = node && context_.NodeOf(node) == node && context_.Hears(node);
  asked_[number] = {node, there ? context_.now_ns() + kRelayNs : 0, std::move(answer)};
  if (node == context_.self) return serve_(word, request, AnswerTo(node, number));
  Writer out = RelayFrame(word, number);
  out.PutBytes(request);
  if (there) context_.router.Send(node, std::move(out));
}

BackupRelay::Answer BackupRelay::AnswerTo(ReplicaId node, std::uint64_t number) {
  return [this, node, number, alive = std::weak_ptr(alive_)](Result<std::string> answer) {
    if (alive.expired()) return;
    if (node == context_.self) return OnAnswer(node, number, std::move(answer));
    Writer out = RelayFrame(Word::kAnswer, number);
    out.Put8(static_cast<std::uint8_t>(answer.status().code()));
    out.PutBytes(answer.ok() ? *answer : answer.status().message());
    context_.router.Send(node, std::move(out));
  };
}

void BackupRelay::OnFrame(ReplicaId node, Bytes body) {
  Reader in(body.view());
  const auto word = static_cast<Word>(in.Get8());
  const std::uint64_t number = in.GetVarint();
  const auto code = static_cast<StatusCode>(word == Word::kAnswer ? in.Get8() : 0);
  std::string message(in.GetBytes());
  if (!in.Done() || code > StatusCode::kUnauthenticated) return;
  if (word != Word::kAnswer) return serve_(word, message, AnswerTo(node, number));
  if (code != StatusCode::kOk) return OnAnswer(node, number, Status(code, std::move(message)));
  OnAnswer(node, number, std::move(message));
}

void BackupRelay::OnAnswer(ReplicaId node, std::uint64_t number, Result<std::string> answer) {
  const auto asked = asked_.find(number);
  if (asked != asked_.end() && asked->second.node == node) asked_.extract(asked).mapped().answer(std::move(answer));
}

void BackupRelay::OnLinkDown(ReplicaId node) {
  for (auto& [number, asked] : asked_) {
    if (asked.node == node) asked.deadline_ns = 0;
  }
}

void BackupRelay::Tick() {
  std::vector<std::pair<ReplicaId, std::uint64_t>> over;
  for (const auto& [number, asked] : asked_) {
    if (asked.deadline_ns <= context_.now_ns()) over.emplace_back(asked.node, number);
  }
  for (const auto& [node, number] : over)
    OnAnswer(node, number, Status(StatusCode::kAborted, "quorate: the node that has it does not answer"));
}

}  // namespace quorate::server::spaces
