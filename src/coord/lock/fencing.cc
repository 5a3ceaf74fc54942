#include "coord/lock/fencing.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "base/bug.h"
#include "base/prefix.h"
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

// Each guard applies to the keys of one protocol.
bool GuardApplies(std::string_view prefix, const WriteSet& writes, std::uint32_t level) {
  if (level >= kZnodesLevel && prefix.starts_with(kZnodeGuardPrefix)) return false;
  return level < kConsulLevel || prefix.starts_with(consul::kGuardPrefix) == writes.is_consul;
}

std::map<std::string_view, GuardedWrites> GroupByLock(const Guards& guards, const WriteSet& writes,
                                                      std::uint32_t level) {
  std::map<std::string_view, GuardedWrites> by_lock;
  for (const auto& [index, count] : GroupByGuards(guards, writes)) {
    const auto& [key, end] = writes.ranges[index];
    for (const Guards::Index::value_type* matched : guards.FindOverlapping(key, end)) {
      const auto& [prefix, locks] = *matched;
      if (!GuardApplies(prefix, writes, level)) continue;
      for (const std::string& lock : locks) {
        GuardedWrites& guarded =
            by_lock.try_emplace(lock, GuardedWrites{{prefix, lock}, key, end, index, count - 1}).first->second;
        if (std::exchange(guarded.last_index, index) != index) guarded.other_count += count;
      }
    }
  }
  return by_lock;
}

std::string PartitionPrefix(std::string_view guarded_prefix, std::uint32_t partition) {
  const char* const separator = guarded_prefix.ends_with('/') ? "" : "/";
  return std::string(guarded_prefix) + separator + std::to_string(partition) + '/';
}

// Returns whether [key, end) lies within one partition of `guard` whose token the command has presented.
bool IsInOwnPartition(const Guards::Match& guard, std::string_view key, std::string_view end,
                      const Fencing::Rights& rights) {
  const auto held = rights.partitions.find(guard.lock);
  if (held == rights.partitions.end()) return false;
  if (QUORATE_BUG(partition_token_admits_all_keys)) return true;

  const std::size_t number_offset = guard.prefix.size() + (guard.prefix.ends_with('/') ? 0 : 1);
  const auto partition = ParseLeadingInteger<std::uint32_t>(key.substr(std::min(number_offset, key.size())));
  const std::string prefix = PartitionPrefix(guard.prefix, partition);
  const bool ends_within = end != std::string_view("\0", 1) && end <= PrefixEnd(prefix);
  return held->second.contains(partition) && key.starts_with(prefix) && ends_within;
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
  Rights rights;
  for (const Fence& fence : writes.fences) Present(fence, &rights);
  std::vector<GuardedWrites> forced;
  for (const auto& [lock, guarded] : GroupByLock(guards_, writes, level_.now())) {
    if (MayWrite(lock, rights) || StaysInPartitions(lock, rights, writes)) continue;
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

bool Fencing::Present(const Fence& fence, Rights* rights) const {
  const Ticket* holder = HolderOf(fence);
  if (holder == nullptr) return false;

  if (const PartitionOwner* owner = locks_.partitions().Find(fence.granted)) {
    rights->partitions[holder->lock].insert(owner->number);
  } else if (AdmitsAllKeys(*holder) || QUORATE_BUG(lock_reader_writes)) {
    rights->locks.insert(holder->lock);
  }
  return true;
}

bool Fencing::AdmitsZnode(std::string_view path, Rights* rights) const {
  const std::string key = GuardedKeyOf(path);
  for (const Guards::Index::value_type* matched : guards_.FindOverlapping(key, "")) {
    const auto& [prefix, locks] = *matched;
    if (!prefix.starts_with(kZnodeGuardPrefix) || rights->prefixes.contains(prefix)) continue;

    bool admits_all = true;
    for (const std::string& lock : locks) {
      if (MayWrite(lock, *rights)) continue;
      if (!IsInOwnPartition({prefix, lock}, key, "", *rights)) return false;
      admits_all = false;
    }
    if (admits_all) rights->prefixes.insert(prefix);
  }
  return true;
}

bool Fencing::MayWrite(std::string_view lock, const Rights& rights) const {
  return rights.locks.contains(lock) || (QUORATE_BUG(lock_free_lock_guards_nothing) && CurrentToken(lock) == 0);
}

bool Fencing::StaysInPartitions(std::string_view lock, const Rights& rights, const WriteSet& writes) const {
  if (!rights.partitions.contains(lock)) return false;
  const std::string name(lock);
  for (const auto& [key, end] : writes.ranges) {
    for (const Guards::Index::value_type* matched : guards_.FindOverlapping(key, end)) {
      const auto& [prefix, locks] = *matched;
      if (!locks.contains(name) || !GuardApplies(prefix, writes, level_.now())) continue;
      if (!IsInOwnPartition({prefix, lock}, key, end, rights)) return false;
    }
  }
  return true;
}

Status Fencing::FencedError(const Guards::Match& guard, const std::vector<Fence>& fences) const {
  Revision given = 0;
  const Ticket* given_holder = nullptr;
  for (const Fence& fence : fences) {
    if (!fence.lock.empty() && fence.lock != guard.lock) continue;
    const Ticket* holder = HolderOf(fence);
    if (holder != nullptr && holder->lock != guard.lock) {
      if (given == 0) given = fence.granted;
      continue;
    }
    given = fence.granted;
    given_holder = holder;
  }

  std::string reason = "lock " + QuoteName(guard.lock) + " guards " + QuoteKey(guard.prefix);
  if (given_holder == nullptr) return errors::Fenced(reason, given, CurrentToken(guard.lock));
  if (const PartitionOwner* owner = locks_.partitions().Find(given)) {
    reason += ", and the token admits only keys below " + QuoteKey(PartitionPrefix(guard.prefix, owner->number));
  } else if (given_holder->mode == LockMode::kPartitioned) {
    reason += ", and only the token of a partition admits a write";
  } else {
    reason += ", and who shares it only reads";
  }
  return errors::Fenced(reason, given, CurrentToken(guard.lock));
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
  if (holder == nullptr) return 0;
  return holder->mode == LockMode::kPartitioned ? locks_.NewestToken(lock) : holder->token;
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
  Revision token = TokenOfCompare(compare);
  const Ticket* holder = locks_.FindHolder(token);
  if (holder == nullptr || holder->lock != lock) {
    holder = locks_.NewestHolder(lock);
    if (holder == nullptr) return std::nullopt;
    token = holder->token;
  }

  store::KeyValue key;
  key.create_revision = key.mod_revision = key.version = token;
  key.value = Bytes(std::to_string(token));
  key.lease = holder->session;
  return key;
}

}  // namespace quorate::coord
