#include "coord/txn/intent_lock_index.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quorate::coord::cross_space {

bool Covers(std::string_view key, std::string_view end, std::string_view point) {
  return end.empty() ? point == key : key <= point && (point < end || end == std::string_view("\0", 1));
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
      (lock.exclusive ? merged.exclusive : merged.shared).push_back({lock.target, lock.key, lock.end});
    }
  }
  SortAndMerge(&merged.shared);
  SortAndMerge(&merged.exclusive);
  return merged;
}

void IntentLockIndex::SortAndMerge(Spans* spans) {
  std::ranges::sort(*spans);
  std::size_t kept = 0;
  for (const Span next : *spans) {
    Span* last = kept == 0 ? nullptr : &(*spans)[kept - 1];
    if (last == nullptr || last->target != next.target || !Covers(last->key, last->end, next.key)) {
      (*spans)[kept++] = next;
    } else {
      last->end = LaterEnd(last->end, next.end);
    }
  }
  spans->resize(kept);
}

bool IntentLockIndex::Intersect(const Spans& left, const Spans& right) {
  const auto [smaller, larger] = left.size() < right.size() ? std::pair(&left, &right) : std::pair(&right, &left);
  return std::ranges::any_of(*smaller, [larger = larger](const Span& span) {
    const auto overlaps = [&span](const Span& other) {
      return span.target == other.target && Overlap(span.key, span.end, other.key, other.end);
    };
    const auto next = std::ranges::lower_bound(*larger, span);
    return (next != larger->end() && overlaps(*next)) || (next != larger->begin() && overlaps(*std::prev(next)));
  });
}

void IntentLockIndex::Add(const AttemptId& owner, const IntentLocks& locks) {
  for (const IntentLock& lock : locks) {
    if (lock.end.empty()) single_keys_.insert({lock.target, lock.key, lock.exclusive, owner});
  }
  MergedLocks ranges = Merge(locks, /*with_single_keys=*/false);
  if (!ranges.shared.empty() || !ranges.exclusive.empty()) ranges_[owner] = std::move(ranges);
}

void IntentLockIndex::Remove(const AttemptId& owner, const IntentLocks& locks) {
  for (const IntentLock& lock : locks) {
    if (lock.end.empty()) single_keys_.erase(Entry{lock.target, lock.key, lock.exclusive, owner});
  }
  ranges_.erase(owner);
}

std::vector<AttemptId> IntentLockIndex::FindConflicts(const IntentLocks& requested) const {
  const MergedLocks merged = Merge(requested, /*with_single_keys=*/true);
  std::vector<AttemptId> owners;
  for (const bool exclusive : {false, true}) {
    for (const Span& span : exclusive ? merged.exclusive : merged.shared) {
      for (auto it = single_keys_.lower_bound(Entry{span.target, span.key});
           it != single_keys_.end() && it->target == span.target && Covers(span.key, span.end, it->key); ++it) {
        if ((exclusive || it->exclusive) && (owners.empty() || owners.back() != it->owner)) owners.push_back(it->owner);
      }
    }
  }
  for (const auto& [owner, held] : ranges_) {
    if (Intersect(merged.exclusive, held.exclusive) || Intersect(merged.exclusive, held.shared) ||
        Intersect(merged.shared, held.exclusive)) {
      owners.push_back(owner);
    }
  }
  std::ranges::sort(owners);
  owners.erase(std::unique(owners.begin(), owners.end()), owners.end());
  return owners;
}

}  // namespace quorate::coord::cross_space
