#include "spaces/txn/intent_resolver.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/txn/participant.h"
#include "spaces/txn/attempt_driver.h"
#include "spaces/txn/ledger_participant.h"

namespace quorate::spaces::cross_space {
namespace {

// The age, in ticks, at which an intent is resolved.
constexpr std::size_t kOrphanedTicks = 3;   // Its coordinator is gone, or the ledger decides it.
constexpr std::size_t kStuckTicks = 12;     // Its coordinator is alive and has had time to withdraw it.
constexpr std::size_t kLeftoverTicks = 24;  // It has finished in this space, but no kForget has arrived.
constexpr std::size_t kResolvingMax = 8'192;
constexpr std::uint64_t kForgetEveryMs = 60'000;

class ResolverDriver final : public AttemptDriver {
 public:
  ResolverDriver(Outbox& outbox, const AttemptSpec& terms, std::function<void(bool)> on_finished)
      : AttemptDriver(outbox, terms,
                      txn::Attempt::ForResolver(terms.groups.size(), terms.mode == CommitMode::kClassic)),
        on_finished_(std::move(on_finished)) {}

 private:
  void OnFinished() override { on_finished_(attempt_.outcome().has_value()); }
  const std::function<void(bool)> on_finished_;
};

bool HasTransactions(host::GroupHost& host) {
  const Participant& participant = host.machine().participant();
  return !participant.intents().all().empty() || participant.outcomes().oldest_ms() != 0;
}

}  // namespace

bool NeedsResolver(host::GroupHost& host, const env::Clock& clock) {
  const Participant& participant = host.machine().participant();
  const std::uint64_t oldest_ms = participant.outcomes().oldest_ms();
  const std::uint64_t now_ms = static_cast<std::uint64_t>(clock.WallNs()) / kMillisecond;
  return !participant.intents().all().empty() || (oldest_ms != 0 && host.backend().IsLeader() &&
                                                  oldest_ms + txn::kOutcomeRetentionMs + kForgetEveryMs < now_ms);
}

IntentResolver::IntentResolver(TransactionContext& context, Outbox& outbox, ReplicaSet& replicas)
    : context_(context), outbox_(outbox), replicas_(replicas) {
  replicas_.AddObserver(this);
  for (const auto& [group, replica] : replicas_.all()) Track(group, replica->host());
}

void IntentResolver::Track(GroupId group, host::GroupHost& host) {
  if (HasTransactions(host)) tracked_.try_emplace(group);
}

host::GroupHost* IntentResolver::HostOf(GroupId group) const {
  if (group == coord::kSystemGroup) return &context_.space_context.system_group;
  const Replica* replica = replicas_.Find(group);
  return replica == nullptr || replica->strand().offloaded() ? nullptr : &replica->host();
}

void IntentResolver::Tick() {
  Track(coord::kSystemGroup, context_.space_context.system_group);
  context_.counts.lock_holders = context_.counts.oldest_lock_ms = 0;
  std::erase_if(tracked_, [this](const auto& entry) {
    host::GroupHost* host = HostOf(entry.first);
    return host == nullptr || !HasTransactions(*host);
  });
  for (auto& [group, history] : tracked_) {
    host::GroupHost& host = *HostOf(group);
    history.push_front(host.machine().applied());
    history.resize(kLeftoverTicks + 1);
    // Each space caches only a few outcomes, but a node may have thousands of spaces.
    if (history.front() == history.back()) host.machine().participant().outcomes().EvictFlushed();
    if (!host.backend().IsLeader() ||
        (QUORATE_BUG(cross_space_quiesced_leader_does_not_resolve) && host.backend().asleep()))
      continue;
    Sweep(group, host.machine().participant(), history);
    ForgetOutcomes(group, kForgetEveryMs);
  }
}

void IntentResolver::Sweep(GroupId group, const Participant& participant, const AppliedHistory& history) {
  const std::uint64_t now_ms = context_.wall_ms();
  TransactionCounts& counts = context_.counts;
  for (const auto& [attempt, intent] : participant.intents().all()) {
    if (intent.state.stage == Stage::kPrepared) {
      ++counts.lock_holders;
      counts.oldest_lock_ms =
          std::max(counts.oldest_lock_ms, now_ms - std::min<std::uint64_t>(now_ms, intent.since_ms));
    }
    if (IsDue(intent, history)) Resolve(group, intent);
  }
}

bool IntentResolver::IsDue(const Intent& intent, const AppliedHistory& history) const {
  if (intent.index > history[kOrphanedTicks]) return false;
  if (intent.state.stage != Stage::kPrepared) return intent.index <= history[kLeftoverTicks];
  if (intent.spec.mode == CommitMode::kByLedger) return true;
  const SpaceContext& space_context = context_.space_context;
  const AttemptId& attempt = intent.spec.attempt;
  if (!space_context.IsReachable(attempt.node)) {
    // As in textbook two-phase commit, a classic attempt waits for its coordinator, unless that node was removed.
    return intent.spec.mode != CommitMode::kClassic ||
           std::ranges::count(space_context.system_group.machine().removed_members(), MemberIdOf(attempt.node)) != 0;
  }
  const PeerRouter::Peer* peer = space_context.router.Find(attempt.node);
  const Incarnation incarnation = peer == nullptr ? space_context.node.log.incarnation() : peer->incarnation;
  return incarnation != attempt.incarnation || intent.index <= history[kStuckTicks];
}

void IntentResolver::Resolve(GroupId group, const Intent& intent) {
  const AttemptSpec& terms = intent.spec;
  if (intent.state.stage == Stage::kAborted) return outbox_.Forget(group, terms.attempt);
  if (resolving_.size() >= kResolvingMax || !resolving_.insert(terms.attempt).second) return;
  const auto on_finished = [this, attempt = terms.attempt,
                            locked = intent.state.stage == Stage::kPrepared](bool resolved) {
    resolving_.erase(attempt);
    if (resolved && locked) ++context_.counts.resolved;
  };
  if (terms.mode != CommitMode::kByLedger)
    return std::make_shared<ResolverDriver>(outbox_, terms, on_finished)->Advance();
  FinishWithRecord(
      context_, outbox_, RecordNameOf(terms), terms.groups, [on_finished](const Result<txn::Outcome>& outcome) {
        on_finished(outcome.ok() && (*outcome == txn::Outcome::kCommit || *outcome == txn::Outcome::kAbort));
      });
}

void IntentResolver::ForgetOutcomes(GroupId group, std::uint64_t grace_ms) {
  host::GroupHost* host = HostOf(group);
  const std::uint64_t oldest_ms = host == nullptr ? 0 : host->machine().participant().outcomes().oldest_ms();
  const std::uint64_t now_ms = context_.wall_ms();
  if (oldest_ms == 0 || oldest_ms + txn::kOutcomeRetentionMs + grace_ms >= now_ms || !forgetting_.insert(group).second)
    return;
  context_.Propose(group, context_.ServerRequestContext(),
                   {{}, coord::ForgetOutcomes{now_ms - txn::kOutcomeRetentionMs}},
                   [this, group](const Result<std::string>& reply) {
                     forgetting_.erase(group);
                     if (reply.ok()) ForgetOutcomes(group, kForgetEveryMs / 10);
                   });
}

}  // namespace quorate::spaces::cross_space
