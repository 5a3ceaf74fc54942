#include "coord/lock/fencing.h"

#include <algorithm>
#include <map>
#include <string>
#include <tuple>

#include "base/bug.h"
#include "base/quantities.h"
#include "coord/consul/locks.h"
#include "coord/lock/errors.h"
#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

// Summarizes the writes that the guards of one lock cover.
struct GuardedWrites {
  Guards::Match guard;
  std::string_view key, end;   // The first covered range.
  std::size_t last_index = 0;  // The index in WriteSet::ranges of the range that was counted last.
  std::size_t other_count = 0;

  std::string Describe() const {
    const std::string first =
        end.empty() ? "key " + QuoteKey(key) : "keys from " + QuoteKey(key) + " to " + QuoteKey(end);
    return other_count == 0 ? first : first + " and " + std::to_string(other_count) + " more";
  }
};

// A group of written ranges that overlap the same guards.
struct RangeGroup {
  std::size_t first_index = 0;  // The index in WriteSet::ranges of the group's first range.
  std::size_t count = 0;
};

// A lease may have a million keys under a prefix that thousands of locks guard. Grouping the keys keeps the cost from
// being the product of the two numbers.
std::vector<RangeGroup> GroupByGuards(const Guards& guards, const WriteSet& writes) {
  std::vector<RangeGroup> groups;
  std::map<std::tuple<std::string_view, std::string_view, std::size_t>, std::size_t> group_indexes;  // Into `groups`.
  for (std::size_t index = 0; index < writes.ranges.size(); ++index) {
    const auto matched = guards.FindOverlapping(writes.ranges[index].first, writes.ranges[index].second);
    if (matched.empty()) continue;
    // The first prefix, the last prefix and the count identify the whole list of matches.
    const auto [it, inserted] =
        group_indexes.try_emplace({matched.front()->first, matched.back()->first, matched.size()}, groups.size());
    if (inserted) groups.push_back({index});
    ++groups[it->second].count;
  }
  return groups;
}

std::map<std::string_view, GuardedWrites> GroupByLock(const Guards& guards, const WriteSet& writes,
                                                      std::uint32_t level) {
  std::map<std::string_view, GuardedWrites> by_lock;
  for (const auto& [index, count] : GroupByGuards(guards, writes)) {
    const auto& [key, end] = writes.ranges[index];
    for (const Guards::Index::value_type* matched : guards.FindOverlapping(key, end)) {
      const auto& [prefix, locks] = *matched;
      if (level >= kZnodesLevel && prefix.starts_with(kZnodeGuardPrefix)) continue;
      if (level >= kConsulLevel && prefix.starts_with(consul::kGuardPrefix) != writes.is_consul) continue;
      for (const std::string& lock : locks) {
        GuardedWrites& guarded =
            by_lock.try_emplace(lock, GuardedWrites{{prefix, lock}, key, end, index, count - 1}).first->second;
        if (std::exchange(guarded.last_index, index) != index) guarded.other_count += count;
      }
    }
  }
  return by_lock;
}

bool HolderMayWrite(const Ticket& holder) {
  return holder.mode != LockMode::kShared || QUORATE_BUG(lock_reader_writes);
}

Revision TokenOfCompare(const Compare& compare) {
  if (compare.target == Compare::Target::kLease) return 0;
  if (compare.target != Compare::Target::kValue) return compare.number;
  const auto token = ParseLeadingInteger<Revision>(compare.value);
  return std::to_string(token) == compare.value ? token : 0;
}

}  // namespace

Status Fencing::Admit(const Envelope& envelope, WriteSet writes) {
  if (writes.ranges.empty()) return {};
  writes.fences.insert(writes.fences.end(), envelope.fences.begin(), envelope.fences.end());
  std::set<std::string_view> writable;
  for (const Fence& fence : writes.fences) {
    const Ticket* holder = HolderOf(fence);
    if (holder != nullptr && HolderMayWrite(*holder)) writable.insert(holder->lock);
  }
  std::vector<GuardedWrites> forced;
  for (const auto& [lock, guarded] : GroupByLock(guards_, writes, level_.now())) {
    if (MayWrite(lock, writable)) continue;
    if (!envelope.force) return FencedError(guarded.guard, writes.fences);
    forced.push_back(guarded);
  }
  for (const Fence& fence : envelope.fences) {
    if (HolderOf(fence) != nullptr) continue;
    const std::string lock = fence.lock.empty() ? "any lock" : "lock " + QuoteName(fence.lock);
    return errors::Fenced("the token does not hold " + lock, fence.granted, CurrentToken(fence.lock));
  }
  for (const GuardedWrites& write : forced) {
    incidents_.Record(LockIncident::Kind::kForcedWrite, write.guard.lock, write.Describe(), envelope, *envelope.force);
  }
  return {};
}

void Fencing::ZnodeWriter::AddHolder(const Ticket& holder) {
  if (HolderMayWrite(holder)) locks.insert(holder.lock);
}

bool Fencing::AdmitsZnode(std::string_view path, ZnodeWriter* writer) const {
  for (const Guards::Index::value_type* matched : guards_.FindOverlapping(GuardedKeyOf(path), "")) {
    const auto& [prefix, locks] = *matched;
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

Status Fencing::FencedError(const Guards::Match& guard, const std::vector<Fence>& fences) const {
  Revision given = 0;
  bool is_reader = false;
  for (const Fence& fence : fences) {
    if (!fence.lock.empty() && fence.lock != guard.lock) continue;
    const Ticket* holder = HolderOf(fence);
    if (holder != nullptr && holder->lock != guard.lock) {
      if (given == 0) given = fence.granted;
      continue;
    }
    given = fence.granted;
    is_reader = holder != nullptr;
  }
  return errors::Fenced("lock " + QuoteName(guard.lock) + " guards " + QuoteKey(guard.prefix) +
                            (is_reader ? ", and who shares it only reads" : ""),
                        given, CurrentToken(guard.lock));
}

void Fencing::OnKeysExpire(const Envelope& envelope, std::int64_t session, const std::vector<std::string_view>& keys) {
  WriteSet writes;
  for (const std::string_view key : keys) writes.ranges.emplace_back(key, "");
  for (const auto& [lock, guarded] : GroupByLock(guards_, writes, level_.now())) {
    incidents_.Record(LockIncident::Kind::kKeysExpired, lock,
                      guarded.Describe() + " of lease " + std::to_string(session), envelope);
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

std::optional<std::string_view> Fencing::LockNameOf(std::string_view key, std::string_view end) const {
  const bool has_fence_prefix = key.size() > kFenceKeyPrefix.size() && key.starts_with(kFenceKeyPrefix);
  if (!has_fence_prefix || !end.empty() || level_.now() < kLocksLevel) return std::nullopt;
  return key.substr(kFenceKeyPrefix.size());
}

std::optional<Fence> Fencing::FenceOf(const Compare& compare) const {
  const std::optional<std::string_view> lock = LockNameOf(compare.key, compare.end);
  if (!lock || compare.result != Compare::Result::kEqual) return std::nullopt;
  return Fence{.lock = std::string(*lock), .granted = TokenOfCompare(compare)};
}

std::optional<store::KeyValue> Fencing::VirtualKey(std::string_view lock, const Compare& compare) const {
  const Ticket* holder = locks_.FindHolder(TokenOfCompare(compare));
  if (holder == nullptr || holder->lock != lock) holder = locks_.NewestHolder(lock);
  if (holder == nullptr) return std::nullopt;
  store::KeyValue key;
  key.create_revision = key.mod_revision = key.version = holder->token;
  key.value = Bytes(std::to_string(holder->token));
  key.lease = holder->session;
  return key;
}

}  // namespace quorate::coord
