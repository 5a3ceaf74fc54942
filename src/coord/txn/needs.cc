#include "coord/txn/needs.h"

#include <string>

#include "base/prefix.h"
#include "coord/state.h"

namespace quorate::coord::across {
namespace {

struct Needs {
  void Add(const std::vector<Compare>& compares) {
    for (const Compare& compare : compares) {
      const std::optional<std::string_view> lock = state.fencing.LockOf(compare.key, compare.end);
      all.push_back(lock ? IntentLock{IntentLock::Of::kLock, false, std::string(*lock)}
                         : IntentLock{IntentLock::Of::kKeys, false, compare.key, compare.end});
    }
  }
  void Add(const RangeRequest& range) { all.push_back({IntentLock::Of::kKeys, false, range.key, range.end}); }
  void Add(const DeleteRangeRequest& erase) { all.push_back({IntentLock::Of::kKeys, true, erase.key, erase.end}); }
  void Add(const PutRequest& put) {
    all.push_back({IntentLock::Of::kKeys, true, put.key});
    if (put.lease != 0) all.push_back({IntentLock::Of::kSession, false, std::to_string(put.lease)});
  }
  void Add(const std::shared_ptr<const TxnRequest>& nested) {
    if (nested != nullptr) Add(*nested);
  }
  void Add(const std::vector<RequestOp>& ops) {
    for (const RequestOp& op : ops) std::visit([this](const auto& one) { Add(one); }, op);
  }
  void Add(const TxnRequest& txn) {
    Add(txn.compares);
    Add(txn.success);
    Add(txn.failure);
  }

  const State& state;
  IntentLocks all = {};
};

// The lock whose holders it may change; null: none.
const std::string* LockChangedBy(const State& state, const CommandBody& body) {
  if (const auto* release = std::get_if<ReleaseLock>(&body)) return &release->of.lock;
  if (const auto* break_lock = std::get_if<BreakLock>(&body)) return &break_lock->lock;
  const auto* acquire = std::get_if<AcquireLock>(&body);
  if (acquire == nullptr) return nullptr;
  const Ticket* holder = state.locks.NewestHolder(acquire->lock);
  return holder != nullptr && holder->mode == LockMode::kExclusive ? nullptr : &acquire->lock;
}

// A session that was opened for a ticket ends with it, and so do its keys.
IntentLocks NeedsOfLock(const State& state, const std::string& name) {
  IntentLocks all{{IntentLock::Of::kLock, true, name}};
  const Locks::Lock* lock = state.locks.FindLock(name);
  if (lock == nullptr) return all;
  for (const TicketId id : lock->holders) {
    const Ticket& holder = state.locks.ticket(id);
    if (holder.own_session) std::ranges::move(NeedsOfEnding(state, holder.session), std::back_inserter(all));
  }
  return all;
}

}  // namespace

IntentLocks NeedsOf(const State& state, const CommandBody& plain) {
  if (const auto* txn = std::get_if<TxnRequest>(&plain)) return NeedsOf(state, *txn);
  if (const auto* revoke = std::get_if<LeaseRevokeRequest>(&plain)) return NeedsOfEnding(state, revoke->id);
  if (const auto* close = std::get_if<CloseSessionRequest>(&plain)) {
    return NeedsOfEnding(state, static_cast<std::int64_t>(close->id.value));
  }
  if (const auto* guard = std::get_if<AddGuard>(&plain)) {
    return {{IntentLock::Of::kKeys, false, guard->prefix, PrefixEnd(guard->prefix)}};
  }
  if (const std::string* lock = LockChangedBy(state, plain)) return NeedsOfLock(state, *lock);
  Needs needs{state};
  if (const auto* put = std::get_if<PutRequest>(&plain)) needs.Add(*put);
  if (const auto* erase = std::get_if<DeleteRangeRequest>(&plain)) needs.Add(*erase);
  return std::move(needs.all);
}

IntentLocks NeedsOf(const State& state, const TxnRequest& txn) {
  Needs needs{state};
  needs.Add(txn);
  return std::move(needs.all);
}

IntentLocks NeedsOfEnding(const State& state, std::int64_t session) {
  IntentLocks all{{IntentLock::Of::kSession, true, std::to_string(session)}};
  for (const std::string_view key : state.sessions.KeysOf(session))
    all.push_back({IntentLock::Of::kKeys, true, std::string(key)});
  for (const Ticket* ticket : state.locks.OfSession(session)) {
    if (ticket->token != 0) all.push_back({IntentLock::Of::kLock, true, ticket->lock});
  }
  return all;
}

IntentLocks NeedsOf(const State& state, const PreparePart& part, const std::vector<Fence>& fences, bool may_succeed) {
  const TxnRequest& request = *part.request;
  Needs needs{state};
  needs.all.reserve(request.compares.size() + part.unchanged.size() + request.success.size() + 1);
  needs.Add(request.compares);
  for (const Unchanged& range : part.unchanged) needs.all.push_back({IntentLock::Of::kKeys, false, range.key, range.end});
  if (may_succeed) needs.Add(request.success);
  needs.Add(request.failure);
  for (const Fence& fence : fences) {
    if (const Ticket* holder = state.locks.FindHolder(fence.granted))
      needs.all.push_back({IntentLock::Of::kLock, false, holder->lock});
  }
  return std::move(needs.all);
}

}  // namespace quorate::coord::across
