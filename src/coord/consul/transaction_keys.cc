// The part of Transaction that handles keys, key locks and sessions.
#include <algorithm>

#include "base/bug.h"
#include "base/prefix.h"
#include "base/time_units.h"
#include "coord/consul/transaction.h"

namespace quorate::coord::consul {
namespace {

constexpr std::uint64_t kLockDelayMaxNs = kMinute;

}  // namespace

// Locks are advisory, so a plain write succeeds and keeps the holder. As in Consul, it resets the lock index.
Status Transaction::Set(Entry entry) {
  const Entry* old = store_.Find<Entry>(entry.key);
  entry.session = old == nullptr ? "" : old->session;
  entry.lock_index = 0;
  return UpsertAndReturn(std::move(entry));
}

Status Transaction::RunSpecificVerb(Verb verb, Entry entry) {
  if (verb == Verb::kDeleteTree) {
    DeleteTree(entry.key);
    return {};
  }
  if (verb != Verb::kLock && verb != Verb::kUnlock) return NoSuchOperation();
  if (entry.session.empty()) return Status::InvalidArgument("missing session");
  if (verb == Verb::kLock) return Lock(std::move(entry));
  const Entry* old = store_.Find<Entry>(entry.key);
  if (old == nullptr || (old->session != entry.session && !QUORATE_BUG(consul_anybody_releases))) {
    return Declined("failed to unlock " + Describe(entry) + ", lock isn't held, or is held by another session");
  }
  entry.session.clear();
  entry.lock_index = old->lock_index;
  return UpsertAndReturn(std::move(entry));
}

void Transaction::DeleteTree(const std::string& prefix) {
  const std::size_t before = store_.count<Entry>();
  DeleteAll(store_.All<Entry>(prefix));
  const auto count = static_cast<std::int64_t>(before - store_.count<Entry>());
  if (count == 0) return;
  changes_.Add(
      {.kind = kConsulKeyKind, .operation = "delete", .key = prefix, .end = PrefixEnd(prefix), .count = count});
}

Status Transaction::Lock(Entry entry) {
  if (store_.Find<Session>(Lower(entry.session)) == nullptr) {
    return Status::InvalidArgument("invalid session " + Quote(entry.session));
  }
  entry.lock_index = 1;
  if (const Entry* old = store_.Find<Entry>(entry.key)) {
    const bool already_held = old->session == entry.session;
    if (!already_held && !old->session.empty())
      return Declined("failed to lock " + Describe(entry) + ", lock is already held");
    entry.lock_index = old->lock_index + (already_held ? 0 : 1);
  }
  return UpsertAndReturn(std::move(entry));
}

// As in Consul, lock delay failures are reported before any other failure.
Outcome Transaction::CheckLockDelays(const Operations& operations) const {
  Outcome outcome;
  for (std::uint32_t i = 0; i < operations.size(); ++i) {
    if (operations[i].verb != Verb::kLock) continue;
    const Entry entry = Unpack<Entry>(operations[i].record).value_or(Entry());
    const Timer* delay = store_.Find<Timer>(TimerName(TimerKind::kLockDelay, entry.key));
    if (delay == nullptr || delay->due_ns <= now_ns_) continue;
    outcome.failures.push_back({i, "failed to lock " + Describe(entry) + " due to lock delay", true});
  }
  return outcome;
}

Status Transaction::Set(Session session) {
  if (store_.Find<Node>(Lower(session.node)) == nullptr) return Status::NotFound("Missing node registration");
  std::set<std::string_view> seen_ids;
  for (const Strings* checks : {&session.checks, &session.node_checks, &session.service_checks}) {
    for (const std::string& id : *checks) {
      if (!seen_ids.insert(id).second) continue;
      const Check* check = store_.Find<Check>(NodeScopedKey(session.node, id));
      if (check == nullptr) return Status::NotFound("Missing check '" + id + "' registration");
      if (check->status == kCritical) return Status::FailedPrecondition("Check '" + id + "' is in critical state");
    }
  }
  RestartTimers(session);
  return UpsertAndReturn(std::move(session));
}

Status Transaction::RunSpecificVerb(Verb verb, const Session& session) {
  if (verb != Verb::kRenew) return NoSuchOperation();
  if (const Session* found = store_.Find<Session>(KeyOf(session))) {
    RestartTimers(*found);
    results_.AddRecord(*found);
  }
  return {};
}

// As in Consul, a session expires after twice its TTL. Clients rely on this, and request half the TTL that they want.
void Transaction::RestartTimers(const Session& session) {
  SetTimer(TimerKind::kSession, KeyOf(session), session.ttl_ns * (QUORATE_BUG(consul_session_ends_at_its_ttl) ? 1 : 2));
}

void Transaction::Delete(const Session& session) {
  Remove(session);
  for (const Entry* locked : ToVector(store_.Lookup<Entry>(By::kSession, KeyOf(session)))) {
    if (!session.deletes_keys || !QUORATE_BUG(consul_deleted_key_has_no_delay)) {
      SetTimer(TimerKind::kLockDelay, locked->key, std::min(session.lock_delay_ns, kLockDelayMaxNs));
    }
    if (session.deletes_keys) {
      Remove(*locked);
    } else {
      Upsert(Entry{locked->key, locked->value, locked->flags, {}, locked->lock_index});
    }
  }
  DeleteAll(store_.Lookup<PreparedQuery>(By::kSession, KeyOf(session)));
}

}  // namespace quorate::coord::consul
