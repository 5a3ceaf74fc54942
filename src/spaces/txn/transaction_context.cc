#include "spaces/txn/transaction_context.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::spaces::cross_space {
namespace {

constexpr std::size_t kSpacesAtOnce = 128;
constexpr std::uint64_t kUnusedNs = 2 * kMinute;  // Longer than any request.

struct ForEachState {
  std::size_t count;
  std::function<void(std::size_t, Done)> work;
  Done done;
  std::size_t started = 0, finished = 0;
  Status first_error = {};
};

void RunNextItem(TransactionContext& context, const std::shared_ptr<ForEachState>& state) {
  if (state->started == state->count) return;
  context.After(0, [&context, state, number = state->started++] {
    state->work(number, [&context, state](const Status& status) {
      if (state->first_error.ok()) state->first_error = status;
      ++state->finished == state->count ? state->done(state->first_error) : RunNextItem(context, state);
    });
  });
}

}  // namespace

coord::Backend& TransactionContext::BackendOf(GroupId group) {
  CachedBackend& cached = backends_[group];
  if (!cached.backend) cached.backend = spaces_.Find(group);
  cached.recently_used = true;
  return *cached.backend;
}

void TransactionContext::ReleaseUnusedBackends() {
  if (now_ns() < next_release_ns_) return;
  next_release_ns_ = now_ns() + kUnusedNs;
  std::erase_if(backends_, [](const auto& entry) { return !entry.second.recently_used; });
  std::erase_if(unreachable_spaces, [this](GroupId group) { return !backends_.contains(group); });
  for (auto& [group, cached] : backends_) cached.recently_used = false;
}

void TransactionContext::Propose(GroupId group, const coord::RequestContext& request_context, coord::Command command,
                                 ReplyCallback done) {
  auto on_outcome = [done = std::move(done)](Result<coord::CommandOutcome>&& outcome) {
    if (!outcome.ok()) return done(outcome.status());
    if (!outcome->status.ok()) return done(outcome->status);
    auto* reply = std::get_if<coord::PartReply>(&outcome->body);
    done(reply == nullptr ? std::string() : std::move(reply->bytes));
  };
  BackendOf(group).Propose(request_context, std::move(command), lifetime_.Guard(std::move(on_outcome)));
}

void TransactionContext::ReadBarrier(GroupId group, std::uint64_t deadline_ns, Done done) {
  BackendOf(group).ReadBarrier({deadline_ns, {}}, lifetime_.Guard(std::move(done)));
}

void TransactionContext::ReadLocally(GroupId group, const coord::RequestContext& request_context, coord::Query query,
                                     ReadCallback done) {
  BackendOf(group).Read(request_context, std::move(query), lifetime_.Guard(std::move(done)));
}

void TransactionContext::ReadLatest(GroupId group, const coord::RequestContext& request_context, coord::Query query,
                                    ReadCallback done) {
  ReadBarrier(
      group, request_context.deadline_ns,
      [this, group, request_context, query = std::move(query), done = std::move(done)](const Status& status) mutable {
        if (!status.ok()) return done(status);
        ReadLocally(group, request_context, std::move(query), std::move(done));
      });
}

void TransactionContext::After(std::uint64_t delay_ns, std::function<void()> task) {
  if (delay_ns == 0) return space_context.node.executor.Post(lifetime_.Guard(std::move(task)));
  space_context.node.executor.After(delay_ns, lifetime_.Guard(std::move(task)));
}

void TransactionContext::ForEach(std::size_t count, std::function<void(std::size_t, Done)> work, Done done) {
  if (count == 0) return After(0, [done = std::move(done)] { done({}); });
  const auto state = std::make_shared<ForEachState>(ForEachState{count, std::move(work), std::move(done)});
  for (std::size_t i = 0; i < std::min(count, kSpacesAtOnce); ++i) RunNextItem(*this, state);
}

std::string TransactionContext::SpaceName(GroupId group) const {
  if (group == coord::kSystemGroup) return std::string(coord::kDefaultSpace);
  const coord::Space* space = space_context.table().Find(group);
  return space == nullptr ? "(deleted)" : space->name;
}

bool IsUnreachable(const Status& status) {
  return coord::MayHaveHappened(status) ||
         (status.code() == StatusCode::kUnavailable && status.reason() != Reason::kHeld);
}

bool IsDeleted(const Status& status) {
  return status.reason() == Reason::kSpaceDeleted;
}

Status WithSpaceName(const Status& status, const std::string& name) {
  // Clients match the exact text of these errors to decide when to authenticate again.
  if (status.ok() || status.code() == StatusCode::kUnauthenticated || status.reason() == Reason::kAuthRevisionOld)
    return status;
  const Reason reason = status.reason() == Reason::kTooManyRequests ? Reason::kOverloaded : status.reason();
  return {status.code(), status.message() + " (space " + name + ")", reason};
}

Result<std::string> ReplyBytes(const Result<coord::Answer>& answer) {
  RETURN_IF_ERROR(answer.status());
  const auto* reply = std::get_if<coord::PartReply>(&answer->body);
  return reply == nullptr ? std::string() : reply->bytes;
}

}  // namespace quorate::spaces::cross_space
