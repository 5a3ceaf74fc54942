#include "spaces/txn/outbox.h"

#include <algorithm>
#include <utility>

namespace quorate::fleet::across {
namespace {

constexpr std::uint64_t kLingerNs = 300'000;  // in which a client that has its answer is back with the next
constexpr std::uint64_t kResendNs = 50 * kMs;
constexpr std::size_t kStepsMax = 256;
constexpr std::size_t kForgottenMax = 2'048;

}  // namespace

void Outbox::Send(GroupId group, Step step, bool urgent, Callback callback) {
  Batch& batch = due_[group];
  batch.steps.push_back(std::move(step));
  batch.callbacks.push_back(std::move(callback));
  if (batch.steps.size() >= kStepsMax) return Flush();
  urgent ? FlushAfter(0, &posted_) : FlushAfter(kLingerNs, &timed_);
}

void Outbox::FlushAfter(std::uint64_t delay_ns, bool* planned) {
  if (std::exchange(*planned, true)) return;
  context_.After(delay_ns, [this, planned] {
    *planned = false;
    Flush();
  });
}

void Outbox::Tick() {
  std::erase_if(to_forget_, [](const auto& one) { return one.second.empty(); });
  for (const auto& [group, attempts] : to_forget_) due_.try_emplace(group);
  Flush();
}

void Outbox::Flush() {
  for (auto& [group, batch] : std::exchange(due_, {})) {
    AddForgotten(group, &batch);
    if (!batch.steps.empty())
      Propose(group, std::make_shared<const Batch>(std::move(batch)), context_.now_ns() + kRequestTimeoutNs);
  }
}

// Forgetting one shuts out all older ones of its node, so it waits for those. The newest goes first: then the mark is
// written once.
void Outbox::AddForgotten(GroupId group, Batch* batch) {
  const auto found = to_forget_.find(group);
  if (found == to_forget_.end()) return;
  std::vector<AttemptId>& attempts = found->second;
  auto end = attempts.begin();
  const auto may_go = [this](const AttemptId& attempt) {
    return attempt.node != context_.space_context.self || context_.undecided.empty() || attempt < *context_.undecided.begin();
  };
  for (std::size_t count = 0; end != attempts.end() && count < kForgottenMax && may_go(*end); ++count) ++end;
  for (auto it = end; it != attempts.begin();) batch->steps.push_back({*--it, {Move::Verb::kForget}});
  attempts.erase(attempts.begin(), end);
}

void Outbox::Propose(GroupId group, const std::shared_ptr<const Batch>& batch, std::uint64_t deadline_ns) {
  const auto replied = [this, group, batch, deadline_ns](const Result<std::string>& reply) {
    Result<std::vector<Settled>> all = MessageIn<std::vector<Settled>>(reply);
    if (all.ok() && all->size() != batch->steps.size()) all = coord::errors::AnotherExecuted();
    if (!all.ok() && !IsDeleted(all.status()) && context_.now_ns() + kResendNs < deadline_ns) {
      return context_.After(kResendNs, [this, group, batch, deadline_ns] { Propose(group, batch, deadline_ns); });
    }
    for (std::size_t i = 0; i < batch->callbacks.size(); ++i)
      all.ok() ? batch->callbacks[i]((*all)[i]) : batch->callbacks[i](all.status());
  };
  context_.Propose(group, {deadline_ns, coord::ServerIdentity()}, {{}, coord::ApplyPartActions{Encode(batch->steps)}}, replied);
}

}  // namespace quorate::fleet::across
