#include "spaces/txn/desk.h"

#include <algorithm>
#include <utility>

namespace quorate::fleet::across {
namespace {

constexpr std::size_t kSpacesAtOnce = 128;
constexpr std::uint64_t kUnusedNs = 120'000 * kMs;  // longer than any request

struct Errands {
  std::size_t count;
  std::function<void(std::size_t, Done)> work;
  Done done;
  std::size_t begun = 0, ended = 0;
  Status first = {};
};

void RunErrand(TransactionContext& context, const std::shared_ptr<Errands>& all) {
  if (all->begun == all->count) return;
  context.After(0, [&context, all, number = all->begun++] {
    all->work(number, [&context, all](const Status& status) {
      if (all->first.ok()) all->first = status;
      ++all->ended == all->count ? all->done(all->first) : RunErrand(context, all);
    });
  });
}

}  // namespace

template <class Task>
auto TransactionContext::WhileThere(Task task) {
  return [task = std::move(task), alive = std::weak_ptr<const bool>(alive_)](auto&&... args) mutable {
    if (!alive.expired()) task(args...);
  };
}

coord::Backend& TransactionContext::BackendOf(GroupId group) {
  Used& used = used_[group];
  if (!used.backend) used.backend = spaces_.Find(group);
  used.lately = true;
  return *used.backend;
}

void TransactionContext::LetGoOfUnused() {
  if (now_ns() < let_go_at_ns_) return;
  let_go_at_ns_ = now_ns() + kUnusedNs;
  std::erase_if(used_, [](const auto& one) { return !one.second.lately; });
  std::erase_if(silent, [this](GroupId group) { return !used_.contains(group); });
  for (auto& [group, used] : used_) used.lately = false;
}

void TransactionContext::Propose(GroupId group, const coord::RequestContext& context, coord::Command command, Replied done) {
  auto on_outcome = [done = std::move(done)](Result<coord::CommandOutcome>& outcome) {
    if (!outcome.ok()) return done(outcome.status());
    if (!outcome->status.ok()) return done(outcome->status);
    auto* reply = std::get_if<coord::PartReply>(&outcome->body);
    done(reply == nullptr ? std::string() : std::move(reply->bytes));
  };
  BackendOf(group).Propose(context, std::move(command), WhileThere(std::move(on_outcome)));
}

void TransactionContext::Barrier(GroupId group, std::uint64_t deadline_ns, Done done) {
  BackendOf(group).ReadBarrier({deadline_ns, {}}, WhileThere(std::move(done)));
}

void TransactionContext::ReadLocally(GroupId group, const coord::RequestContext& context, coord::Query query, Read done) {
  BackendOf(group).Read(context, std::move(query), WhileThere(std::move(done)));
}

void TransactionContext::ReadLatest(GroupId group, const coord::RequestContext& context, coord::Query query, Read done) {
  Barrier(group, context.deadline_ns,
          [this, group, context, query = std::move(query), done = std::move(done)](const Status& passed) mutable {
            if (!passed.ok()) return done(passed);
            ReadLocally(group, context, std::move(query), std::move(done));
          });
}

void TransactionContext::After(std::uint64_t delay_ns, std::function<void()> task) {
  if (delay_ns == 0) return space_context.node.executor.Post(WhileThere(std::move(task)));
  space_context.node.executor.After(delay_ns, WhileThere(std::move(task)));
}

void TransactionContext::ForEach(std::size_t count, std::function<void(std::size_t, Done)> work, Done done) {
  if (count == 0) return After(0, [done = std::move(done)] { done({}); });
  const auto all = std::make_shared<Errands>(Errands{count, std::move(work), std::move(done)});
  for (std::size_t i = 0; i < std::min(count, kSpacesAtOnce); ++i) RunErrand(*this, all);
}

std::string TransactionContext::NameOf(GroupId group) const {
  if (group == coord::kSystemGroup) return std::string(coord::kDefaultSpace);
  const coord::Space* space = space_context.table().Find(group);
  return space == nullptr ? "(deleted)" : space->name;
}

bool IsSilence(const Status& status) {
  return coord::MayHaveHappened(status) ||
         (status.code() == StatusCode::kUnavailable && coord::ReasonOf(status) != coord::Reason::kHeld);
}

bool IsDeleted(const Status& status) {
  return coord::ReasonOf(status) == coord::Reason::kSpaceDeleted;
}

Status InSpace(const Status& status, const std::string& name) {
  // Clients know by the whole text when to log in again.
  if (status.ok() || status.code() == StatusCode::kUnauthenticated ||
      coord::ReasonOf(status) == coord::Reason::kAuthRevisionOld)
    return status;
  return {status.code(), status.message() + " (space " + name + ")", status.reason()};
}

Result<std::string> BytesOf(const Result<coord::Answer>& answer) {
  RETURN_IF_ERROR(answer.status());
  const auto* reply = std::get_if<coord::PartReply>(&answer->body);
  return reply == nullptr ? std::string() : reply->bytes;
}

}  // namespace quorate::fleet::across
