#include "spaces/txn/resolver.h"

#include <algorithm>
#include <utility>

#include "coord/txn/participant.h"
#include "spaces/txn/proceeding.h"
#include "spaces/txn/records.h"

namespace quorate::fleet::across {
namespace {

constexpr std::size_t kOrphanedTicks = 3;   // its asker is gone, or a record decides it
constexpr std::size_t kStuckTicks = 12;     // its asker, who is there, has had the time to withdraw it
constexpr std::size_t kLeftOverTicks = 24;  // it has ended here, and nobody has said that it may be forgotten
constexpr std::size_t kResolvingMax = 8'192;
constexpr std::uint64_t kForgetEveryMs = 60'000;

class Resolving final : public Proceeding {
 public:
  Resolving(Outbox& outbox, const AttemptSpec& terms, std::function<void(bool)> over)
      : Proceeding(outbox, terms, txn::Attempt::ForResolver(terms.groups.size(), terms.mode == CommitMode::kClassic)),
        over_(std::move(over)) {}

 private:
  void OnOver() override { over_(attempt_.outcome().has_value()); }
  const std::function<void(bool)> over_;
};

bool HasTransactions(host::GroupHost& host) {
  const Participant& participant = host.machine().participant();
  return !participant.intents().all().empty() || participant.outcomes().oldest_ms() != 0;
}

}  // namespace

bool NeedsResolver(host::GroupHost& host, const env::Clock& clock) {
  const Participant& participant = host.machine().participant();
  const std::uint64_t oldest_ms = participant.outcomes().oldest_ms();
  const std::uint64_t now_ms = static_cast<std::uint64_t>(clock.WallNs()) / kMs;
  return !participant.intents().all().empty() ||
         (oldest_ms != 0 && host.backend().Leads() && oldest_ms + txn::kOutcomeRetentionMs + kForgetEveryMs < now_ms);
}

Resolver::Resolver(TransactionContext& context, Outbox& outbox, ReplicaSet& replicas) : context_(context), outbox_(outbox), replicas_(replicas) {
  replicas_.Observe(this);
  for (const auto& [group, replica] : replicas_.all()) Watch(group, replica->host());
}

void Resolver::Watch(GroupId group, host::GroupHost& host) {
  if (HasTransactions(host)) watched_.try_emplace(group);
}

host::GroupHost* Resolver::HostOf(GroupId group) const {
  if (group == coord::kSystemGroup) return &context_.space_context.first_group;
  const Replica* replica = replicas_.Find(group);
  return replica == nullptr || replica->strand().offloaded() ? nullptr : &replica->host();
}

void Resolver::Tick() {
  Watch(coord::kSystemGroup, context_.space_context.first_group);
  context_.counts.lock_holders = context_.counts.oldest_lock_ms = 0;
  std::erase_if(watched_, [this](const auto& one) {
    host::GroupHost* host = HostOf(one.first);
    return host == nullptr || !HasTransactions(*host);
  });
  for (auto& [group, past] : watched_) {
    host::GroupHost& host = *HostOf(group);
    past.push_front(host.machine().applied());
    past.resize(kLeftOverTicks + 1);
    // Memory keeps a few outcomes of a space that works, but there may be thousands of spaces.
    if (past.front() == past.back()) host.machine().participant().outcomes().Shed();
    if (!host.backend().Leads() || (QUORATE_BUG(across_sleeper_resolves_nothing) && host.backend().asleep())) continue;
    Sweep(group, host.machine().participant(), past);
    ForgetOutcomes(group, kForgetEveryMs);
  }
}

void Resolver::Sweep(GroupId group, const Participant& participant, const Past& past) {
  const std::uint64_t now_ms = context_.wall_ms();
  TransactionCounts& counts = context_.counts;
  for (const auto& [attempt, intent] : participant.intents().all()) {
    if (intent.state.stage == Stage::kPrepared) {
      ++counts.lock_holders;
      counts.oldest_lock_ms =
          std::max(counts.oldest_lock_ms, now_ms - std::min<std::uint64_t>(now_ms, intent.since_ms));
    }
    if (IsDue(intent, past)) Resolve(group, intent);
  }
}

bool Resolver::IsDue(const Intent& intent, const Past& past) const {
  if (intent.index > past[kOrphanedTicks]) return false;
  if (intent.state.stage != Stage::kPrepared) return intent.index <= past[kLeftOverTicks];
  if (intent.spec.mode == CommitMode::kRecord) return true;
  const SpaceContext& space_context = context_.space_context;
  const AttemptId& attempt = intent.spec.attempt;
  if (!space_context.Hears(attempt.node)) {
    // The textbook's participants wait for their coordinator.
    return intent.spec.mode != CommitMode::kClassic ||
           std::ranges::count(space_context.first_group.machine().removed_members(), attempt.node) != 0;
  }
  const Router::Peer* peer = space_context.router.Find(attempt.node);
  const Incarnation now = peer == nullptr ? space_context.node.log.incarnation() : peer->incarnation;
  return now != attempt.incarnation || intent.index <= past[kStuckTicks];
}

void Resolver::Resolve(GroupId group, const Intent& intent) {
  const AttemptSpec& terms = intent.spec;
  if (intent.state.stage == Stage::kAborted) return outbox_.Forget(group, terms.attempt);
  if (resolving_.size() >= kResolvingMax || !resolving_.insert(terms.attempt).second) return;
  const auto over = [this, attempt = terms.attempt, locked = intent.state.stage == Stage::kPrepared](bool ended) {
    resolving_.erase(attempt);
    if (ended && locked) ++context_.counts.resolved;
  };
  if (terms.mode != CommitMode::kRecord) return std::make_shared<Resolving>(outbox_, terms, over)->GoOn();
  FinishUnder(context_, outbox_, RecordOf(terms), terms.groups, [over](const Result<txn::Outcome>& outcome) {
    over(outcome.ok() && (*outcome == txn::Outcome::kCommit || *outcome == txn::Outcome::kAbort));
  });
}

void Resolver::ForgetOutcomes(GroupId group, std::uint64_t late_ms) {
  host::GroupHost* host = HostOf(group);
  const std::uint64_t oldest_ms = host == nullptr ? 0 : host->machine().participant().outcomes().oldest_ms();
  const std::uint64_t now_ms = context_.wall_ms();
  if (oldest_ms == 0 || oldest_ms + txn::kOutcomeRetentionMs + late_ms >= now_ms || !forgetting_.insert(group).second)
    return;
  context_.Propose(group, context_.AsServer(), {{}, coord::ForgetOutcomes{now_ms - txn::kOutcomeRetentionMs}},
                [this, group](const Result<std::string>& reply) {
                  forgetting_.erase(group);
                  if (reply.ok()) ForgetOutcomes(group, kForgetEveryMs / 10);
                });
}

}  // namespace quorate::fleet::across
