#include "coord/txn/required_locks.h"

#include <string>

#include "base/prefix.h"
#include "coord/state.h"

namespace quorate::coord::cross_space {
namespace {

struct LockCollector {
  void Add(const std::vector<Compare>& compares) {
    for (const Compare& compare : compares) {
      const std::optional<std::string_view> lock = state.fencing.LockNameOf(compare.key, compare.end);
      locks.push_back(lock ? IntentLock{IntentLock::Target::kLock, false, std::string(*lock)}
                           : IntentLock{IntentLock::Target::kKeys, false, compare.key, compare.end});
    }
  }
  void Add(const RangeRequest& range) { locks.push_back({IntentLock::Target::kKeys, false, range.key, range.end}); }
  void Add(const DeleteRangeRequest& erase) {
    locks.push_back({IntentLock::Target::kKeys, true, erase.key, erase.end});
  }
  void Add(const PutRequest& put) {
    locks.push_back({IntentLock::Target::kKeys, true, put.key});
    if (put.lease != 0) locks.push_back({IntentLock::Target::kSession, false, std::to_string(put.lease)});
  }
  void Add(const IncrementRequest& increment) { locks.push_back({IntentLock::Target::kKeys, true, increment.key}); }
  void Add(const std::shared_ptr<const TxnRequest>& nested) {
    if (nested != nullptr) Add(*nested);
  }
  void Add(const std::vector<RequestOp>& ops) {
    for (const RequestOp& op : ops) std::visit([this](const auto& request) { Add(request); }, op);
  }
  void Add(const TxnRequest& txn) {
    Add(txn.compares);
    Add(txn.success);
    Add(txn.failure);
  }

  const State& state;
  IntentLocks locks = {};
};

// Returns the name of the client lock whose holders the command may change, or null.
const std::string* LockChangedBy(const State& state, const CommandBody& body) {
  if (const auto* release = std::get_if<ReleaseLock>(&body)) return &release->ref.lock;
  if (const auto* release = std::get_if<ReleasePartitions>(&body)) return &release->ref.lock;
  if (const auto* break_lock = std::get_if<BreakLock>(&body)) return &break_lock->lock;
  const auto* acquire = std::get_if<AcquireLock>(&body);
  if (acquire == nullptr) return nullptr;
  const Ticket* holder = state.locks.NewestHolder(acquire->lock);
  return holder != nullptr && holder->mode == LockMode::kExclusive ? nullptr : &acquire->lock;
}

// A session that was opened for a ticket ends with that ticket, so the end of that session needs locks too.
IntentLocks RequiredLocksForLockChange(const State& state, const std::string& name) {
  IntentLocks locks{{IntentLock::Target::kLock, true, name}};
  const Locks::Lock* lock = state.locks.FindLock(name);
  if (lock == nullptr) return locks;
  for (const TicketId id : lock->holders) {
    const Ticket& holder = state.locks.ticket(id);
    if (holder.owns_session)
      std::ranges::move(RequiredLocksForSessionEnd(state, holder.session), std::back_inserter(locks));
  }
  return locks;
}

}  // namespace

IntentLocks RequiredLocks(const State& state, const CommandBody& body) {
  if (const auto* txn = std::get_if<TxnRequest>(&body)) return RequiredLocks(state, *txn);
  if (const auto* revoke = std::get_if<LeaseRevokeRequest>(&body)) return RequiredLocksForSessionEnd(state, revoke->id);
  if (const auto* close = std::get_if<CloseSessionRequest>(&body)) {
    return RequiredLocksForSessionEnd(state, static_cast<std::int64_t>(close->id.value));
  }
  if (const auto* guard = std::get_if<AddGuard>(&body)) {
    return {{IntentLock::Target::kKeys, false, guard->prefix, PrefixEnd(guard->prefix)}};
  }
  if (const std::string* lock = LockChangedBy(state, body)) return RequiredLocksForLockChange(state, *lock);
  LockCollector collector{state};
  if (const auto* put = std::get_if<PutRequest>(&body)) collector.Add(*put);
  if (const auto* increment = std::get_if<IncrementRequest>(&body)) collector.Add(*increment);
  if (const auto* erase = std::get_if<DeleteRangeRequest>(&body)) collector.Add(*erase);
  return std::move(collector.locks);
}

IntentLocks RequiredLocks(const State& state, const TxnRequest& txn) {
  LockCollector collector{state};
  collector.Add(txn);
  return std::move(collector.locks);
}

IntentLocks RequiredLocksForSessionEnd(const State& state, std::int64_t session) {
  IntentLocks locks{{IntentLock::Target::kSession, true, std::to_string(session)}};
  for (const std::string_view key : state.sessions.KeysOf(session))
    locks.push_back({IntentLock::Target::kKeys, true, std::string(key)});
  for (const Ticket* ticket : state.locks.TicketsOfSession(session)) {
    if (ticket->token != 0) locks.push_back({IntentLock::Target::kLock, true, ticket->lock});
  }
  return locks;
}

IntentLocks RequiredLocks(const State& state, const PreparePart& part, const std::vector<Fence>& fences,
                          bool may_succeed) {
  const TxnRequest& request = *part.request;
  LockCollector collector{state};
  collector.locks.reserve(request.compares.size() + part.unchanged.size() + request.success.size() + 1);
  collector.Add(request.compares);
  for (const UnchangedRange& range : part.unchanged)
    collector.locks.push_back({IntentLock::Target::kKeys, false, range.key, range.end});
  if (may_succeed) collector.Add(request.success);
  collector.Add(request.failure);
  for (const Fence& fence : fences) {
    if (const Ticket* holder = state.locks.FindHolder(fence.granted))
      collector.locks.push_back({IntentLock::Target::kLock, false, holder->lock});
  }
  return std::move(collector.locks);
}

}  // namespace quorate::coord::cross_space
