#include "coord/txn/hold_index.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quorate::coord::across {

bool Covers(std::string_view key, std::string_view end, std::string_view one) {
  return end.empty() ? one == key : key <= one && (one < end || end == std::string_view("\0", 1));
}

bool Overlap(std::string_view key, std::string_view end, std::string_view other_key, std::string_view other_end) {
  const std::string_view later = std::max(key, other_key);
  return Covers(key, end, later) && Covers(other_key, other_end, later);
}

std::string_view LaterEnd(std::string_view end, std::string_view other_end) {
  constexpr std::string_view kOpen("\0", 1);
  return end == kOpen || other_end == kOpen ? kOpen : std::max(end, other_end);
}

IntentLockIndex::MergedLocks IntentLockIndex::Merge(const IntentLocks& locks, bool with_single_keys) {
  MergedLocks merged;
  for (const IntentLock& lock : locks) {
    if (lock.end.empty() ? with_single_keys : Covers(lock.key, lock.end, lock.key)) {
      (lock.alone ? merged.alone : merged.shared).push_back({lock.of, lock.key, lock.end});
    }
  }
  SortAndJoin(&merged.shared);
  SortAndJoin(&merged.alone);
  return merged;
}

void IntentLockIndex::SortAndJoin(Spans* spans) {
  std::ranges::sort(*spans);
  std::size_t kept = 0;
  for (const Span next : *spans) {
    Span* last = kept == 0 ? nullptr : &(*spans)[kept - 1];
    if (last == nullptr || last->of != next.of || !Covers(last->key, last->end, next.key)) {
      (*spans)[kept++] = next;
    } else {
      last->end = LaterEnd(last->end, next.end);
    }
  }
  spans->resize(kept);
}

bool IntentLockIndex::Intersect(const Spans& some, const Spans& others) {
  const auto [few, many] = some.size() < others.size() ? std::pair(&some, &others) : std::pair(&others, &some);
  return std::ranges::any_of(*few, [many = many](const Span& one) {
    const auto meets = [&one](const Span& other) {
      return one.of == other.of && Overlap(one.key, one.end, other.key, other.end);
    };
    const auto next = std::ranges::lower_bound(*many, one);
    return (next != many->end() && meets(*next)) || (next != many->begin() && meets(*std::prev(next)));
  });
}

void IntentLockIndex::Add(const AttemptId& owner, const IntentLocks& locks) {
  for (const IntentLock& lock : locks) {
    if (lock.end.empty()) singles_.insert({lock.of, lock.key, lock.alone, owner});
  }
  MergedLocks ranges = Merge(locks, /*with_single_keys=*/false);
  if (!ranges.shared.empty() || !ranges.alone.empty()) ranges_[owner] = std::move(ranges);
}

void IntentLockIndex::Remove(const AttemptId& owner, const IntentLocks& locks) {
  for (const IntentLock& lock : locks) {
    if (lock.end.empty()) singles_.erase(Entry{lock.of, lock.key, lock.alone, owner});
  }
  ranges_.erase(owner);
}

std::vector<AttemptId> IntentLockIndex::AtOddsWith(const IntentLocks& wanted) const {
  const MergedLocks merged = Merge(wanted, /*with_single_keys=*/true);
  std::vector<AttemptId> owners;
  for (const bool alone : {false, true}) {
    for (const Span& span : alone ? merged.alone : merged.shared) {
      for (auto it = singles_.lower_bound(Entry{span.of, span.key});
           it != singles_.end() && it->of == span.of && Covers(span.key, span.end, it->key); ++it) {
        if ((alone || it->alone) && (owners.empty() || owners.back() != it->owner)) owners.push_back(it->owner);
      }
    }
  }
  for (const auto& [owner, held] : ranges_) {
    if (Intersect(merged.alone, held.alone) || Intersect(merged.alone, held.shared) ||
        Intersect(merged.shared, held.alone)) {
      owners.push_back(owner);
    }
  }
  std::ranges::sort(owners);
  owners.erase(std::unique(owners.begin(), owners.end()), owners.end());
  return owners;
}

}  // namespace quorate::coord::across
