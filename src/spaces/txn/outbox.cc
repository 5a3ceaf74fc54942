#include "spaces/txn/outbox.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::spaces::cross_space {
namespace {

constexpr std::uint64_t kLingerNs = 300 * kMicrosecond;  // Long enough for a client to send its next transaction.
constexpr std::uint64_t kResendNs = 50 * kMillisecond;
constexpr std::size_t kStepsMax = 256;
constexpr std::size_t kForgetStepsMax = 2'048;

}  // namespace

void Outbox::Send(GroupId group, PartAction step, bool urgent, Callback callback) {
  Batch& batch = batches_[group];
  batch.steps.push_back(std::move(step));
  batch.callbacks.push_back(std::move(callback));
  if (batch.steps.size() >= kStepsMax) return Flush();
  urgent ? FlushAfter(0, &flush_posted_) : FlushAfter(kLingerNs, &flush_timer_armed_);
}

void Outbox::FlushAfter(std::uint64_t delay_ns, bool* scheduled) {
  if (std::exchange(*scheduled, true)) return;
  context_.After(delay_ns, [this, scheduled] {
    *scheduled = false;
    Flush();
  });
}

void Outbox::Tick() {
  std::erase_if(to_forget_, [](const auto& entry) { return entry.second.empty(); });
  for (const auto& [group, attempts] : to_forget_) batches_.try_emplace(group);
  Flush();
}

void Outbox::Flush() {
  for (auto& [group, batch] : std::exchange(batches_, {})) {
    AddForgetSteps(group, &batch);
    if (!batch.steps.empty())
      Propose(group, std::make_shared<const Batch>(std::move(batch)), context_.now_ns() + kRequestTimeoutNs);
  }
}

// Forgetting an attempt makes the space reject all older attempts of the same node, so it waits until those are
// decided. The newest attempt goes first, so that the space writes its watermark only once.
void Outbox::AddForgetSteps(GroupId group, Batch* batch) {
  const auto found = to_forget_.find(group);
  if (found == to_forget_.end()) return;
  std::vector<AttemptId>& attempts = found->second;
  auto end = attempts.begin();
  const auto can_forget = [this](const AttemptId& attempt) {
    return attempt.node != context_.space_context.self || context_.undecided_attempts.empty() ||
           attempt < *context_.undecided_attempts.begin();
  };
  for (std::size_t count = 0; end != attempts.end() && count < kForgetStepsMax && can_forget(*end); ++count) ++end;
  for (auto it = end; it != attempts.begin();) batch->steps.push_back({*--it, {Action::Type::kForget}});
  attempts.erase(attempts.begin(), end);
}

void Outbox::Propose(GroupId group, const std::shared_ptr<const Batch>& batch, std::uint64_t deadline_ns) {
  const auto on_reply = [this, group, batch, deadline_ns](const Result<std::string>& reply) {
    Result<std::vector<PartActionResult>> results = DecodeReply<std::vector<PartActionResult>>(reply);
    if (results.ok() && results->size() != batch->steps.size()) results = coord::errors::AnotherExecuted();
    if (!results.ok() && !IsDeleted(results.status()) && context_.now_ns() + kResendNs < deadline_ns) {
      return context_.After(kResendNs, [this, group, batch, deadline_ns] { Propose(group, batch, deadline_ns); });
    }
    for (std::size_t i = 0; i < batch->callbacks.size(); ++i)
      results.ok() ? batch->callbacks[i]((*results)[i]) : batch->callbacks[i](results.status());
  };
  context_.Propose(group, {deadline_ns, coord::ServerIdentity()}, {{}, coord::ApplyPartActions{Encode(batch->steps)}},
                   on_reply);
}

}  // namespace quorate::spaces::cross_space
