#include "coord/lock/fencing.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <string>
#include <tuple>

#include "base/bug.h"
#include "coord/consul/locks.h"
#include "coord/lock/texts.h"
#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

// What is written below the guards of one lock.
struct Guarded {
  Guards::Met guard;
  std::string_view key, end;  // the first
  std::size_t last = 0;       // its place among the ranges
  std::size_t others = 0;

  std::string Text() const {
    const std::string first =
        end.empty() ? "key " + QuoteKey(key) : "keys from " + QuoteKey(key) + " to " + QuoteKey(end);
    return others == 0 ? first : first + " and " + std::to_string(others) + " more";
  }
};

// Written ranges that meet the same guards.
struct AlikeRanges {
  std::size_t first = 0;  // its place among the ranges
  std::size_t count = 0;
};

// A lease may have a million keys below a prefix that thousands of locks guard. Grouping avoids the product.
std::vector<AlikeRanges> GroupByGuards(const Guards& guards, const Writes& writes) {
  std::vector<AlikeRanges> groups;
  std::map<std::tuple<std::string_view, std::string_view, std::size_t>, std::size_t> places;  // in `groups`
  for (std::size_t at = 0; at < writes.ranges.size(); ++at) {
    const auto met = guards.Meeting(writes.ranges[at].first, writes.ranges[at].second);
    if (met.empty()) continue;
    // The first prefix, the last one and their number determine all of them.
    const auto [place, fresh] = places.try_emplace({met.front()->first, met.back()->first, met.size()}, groups.size());
    if (fresh) groups.push_back({at});
    ++groups[place->second].count;
  }
  return groups;
}

std::map<std::string_view, Guarded> ByLock(const Guards& guards, const Writes& writes, std::uint32_t level) {
  std::map<std::string_view, Guarded> by_lock;
  for (const auto& [at, count] : GroupByGuards(guards, writes)) {
    const auto& [key, end] = writes.ranges[at];
    for (const Guards::Index::value_type* met : guards.Meeting(key, end)) {
      const auto& [prefix, locks] = *met;
      if (level >= kZnodesLevel && prefix.starts_with(kZnodeGuardPrefix)) continue;
      if (level >= kConsulLevel && prefix.starts_with(consul::kGuardPrefix) != writes.of_consul) continue;
      for (const std::string& lock : locks) {
        Guarded& guarded = by_lock.try_emplace(lock, Guarded{{prefix, lock}, key, end, at, count - 1}).first->second;
        if (std::exchange(guarded.last, at) != at) guarded.others += count;
      }
    }
  }
  return by_lock;
}

bool HolderMayWrite(const Ticket& holder) {
  return holder.mode != LockMode::kShared || QUORATE_BUG(lock_reader_writes);
}

Revision TokenIn(const Compare& compare) {
  if (compare.target == Compare::Target::kLease) return 0;
  if (compare.target != Compare::Target::kValue) return compare.number;
  Revision token = 0;
  std::from_chars(compare.value.data(), compare.value.data() + compare.value.size(), token);
  return std::to_string(token) == compare.value ? token : 0;
}

}  // namespace

Status Fencing::Admit(const Envelope& command, Writes writes) {
  if (writes.ranges.empty()) return {};
  writes.fences.insert(writes.fences.end(), command.fences.begin(), command.fences.end());
  std::set<std::string_view> writable;
  for (const Fence& fence : writes.fences) {
    const Ticket* holder = HolderOf(fence);
    if (holder != nullptr && HolderMayWrite(*holder)) writable.insert(holder->lock);
  }
  std::vector<Guarded> forced;
  for (const auto& [lock, guarded] : ByLock(guards_, writes, level_.now())) {
    if (MayWrite(lock, writable)) continue;
    if (!command.force) return WhyFenced(guarded.guard, writes.fences);
    forced.push_back(guarded);
  }
  for (const Fence& fence : command.fences) {
    if (HolderOf(fence) != nullptr) continue;
    const std::string lock = fence.lock.empty() ? "any lock" : "lock " + QuoteName(fence.lock);
    return errors::Fenced("the token does not hold " + lock, fence.granted, CurrentToken(fence.lock));
  }
  for (const Guarded& one : forced) {
    incidents_.Record(LockIncident::Kind::kForcedWrite, one.guard.lock, one.Text(), command, *command.force);
  }
  return {};
}

void Fencing::ZnodeWriter::AddHolder(const Ticket& holder) {
  if (HolderMayWrite(holder)) locks.insert(holder.lock);
}

bool Fencing::AdmitsZnode(std::string_view path, ZnodeWriter* writer) const {
  for (const Guards::Index::value_type* met : guards_.Meeting(GuardedKeyOf(path), "")) {
    const auto& [prefix, locks] = *met;
    if (!prefix.starts_with(kZnodeGuardPrefix) || writer->prefixes.contains(prefix)) continue;
    if (!std::ranges::all_of(locks, [&](const std::string& lock) { return MayWrite(lock, writer->locks); }))
      return false;
    writer->prefixes.insert(prefix);
  }
  return true;
}

bool Fencing::MayWrite(std::string_view lock, const std::set<std::string_view>& writable) const {
  return writable.contains(lock) || (QUORATE_BUG(lock_free_lock_guards_nothing) && CurrentToken(lock) == 0);
}

Status Fencing::WhyFenced(const Guards::Met& guard, const std::vector<Fence>& fences) const {
  Revision given = 0;
  bool reads = false;
  for (const Fence& fence : fences) {
    if (!fence.lock.empty() && fence.lock != guard.lock) continue;
    const Ticket* holder = HolderOf(fence);
    if (holder != nullptr && holder->lock != guard.lock) {
      if (given == 0) given = fence.granted;
      continue;
    }
    given = fence.granted;
    reads = holder != nullptr;
  }
  return errors::Fenced("lock " + QuoteName(guard.lock) + " guards " + QuoteKey(guard.prefix) +
                            (reads ? ", and who shares it only reads" : ""),
                        given, CurrentToken(guard.lock));
}

void Fencing::OnKeysExpire(const Envelope& command, std::int64_t session, const std::vector<std::string_view>& keys) {
  Writes writes;
  for (const std::string_view key : keys) writes.ranges.emplace_back(key, "");
  for (const auto& [lock, guarded] : ByLock(guards_, writes, level_.now())) {
    incidents_.Record(LockIncident::Kind::kKeysExpired, lock, guarded.Text() + " of lease " + std::to_string(session),
                      command);
  }
}

const Ticket* Fencing::HolderOf(const Fence& fence) const {
  const Ticket* holder = locks_.FindHolder(fence.granted);
  if (QUORATE_BUG(lock_any_token_will_do) && holder == nullptr) return locks_.NewestHolder(fence.lock);
  return holder != nullptr && (fence.lock.empty() || fence.lock == holder->lock) ? holder : nullptr;
}

Revision Fencing::CurrentToken(std::string_view lock) const {
  const Ticket* holder = locks_.NewestHolder(lock);
  return holder == nullptr ? 0 : holder->token;
}

std::optional<std::string_view> Fencing::LockOf(std::string_view key, std::string_view end) const {
  const bool named = key.size() > kFenceKeyPrefix.size() && key.starts_with(kFenceKeyPrefix);
  if (!named || !end.empty() || level_.now() < kLocksLevel) return std::nullopt;
  return key.substr(kFenceKeyPrefix.size());
}

std::optional<Fence> Fencing::FenceOf(const Compare& compare) const {
  const std::optional<std::string_view> lock = LockOf(compare.key, compare.end);
  if (!lock || compare.result != Compare::Result::kEqual) return std::nullopt;
  return Fence{.lock = std::string(*lock), .granted = TokenIn(compare)};
}

std::optional<store::KeyValue> Fencing::VirtualKey(std::string_view lock, const Compare& compare) const {
  const Ticket* holder = locks_.FindHolder(TokenIn(compare));
  if (holder == nullptr || holder->lock != lock) holder = locks_.NewestHolder(lock);
  if (holder == nullptr) return std::nullopt;
  store::KeyValue key;
  key.create_revision = key.mod_revision = key.version = holder->token;
  key.value = Bytes(std::to_string(holder->token));
  key.lease = holder->session;
  return key;
}

}  // namespace quorate::coord
