#include "coord/lock/guards.h"

#include <algorithm>

#include "base/bug.h"
#include "coord/lock/errors.h"

namespace quorate::coord {

Guards::Guards(Tables& tables, const LockLimits& limits) : limit_(limits.guards), rows_(tables) {
  rows_.Load([this](std::string_view key, const Guard& guard) {
    Insert(guard);
    return !guard.prefix.empty() && key == EncodeFieldsRow(guard);
  });
}

bool Guards::Has(const Guard& guard) const {
  const auto found = locks_by_prefix_.find(guard.prefix);
  return found != locks_by_prefix_.end() && found->second.contains(guard.lock);
}

void Guards::Insert(const Guard& guard) {
  locks_by_prefix_[guard.prefix].insert(guard.lock);
  prefixes_by_lock_[guard.lock].insert(guard.prefix);
  ++count_;
}

Result<bool> Guards::Add(const Guard& guard) {
  if (Has(guard)) return false;
  if (count_ >= limit_) return errors::LockLimit(limit_, "guards");
  rows_.Put(EncodeFieldsRow(guard), nullptr, guard);
  Insert(guard);
  return true;
}

bool Guards::Remove(const Guard& guard) {
  if (!Has(guard)) return false;
  rows_.Erase(EncodeFieldsRow(guard), guard);
  const auto erase = [](Index& index, const std::string& key, const std::string& value) {
    index[key].erase(value);
    if (index[key].empty()) index.erase(key);
  };
  erase(locks_by_prefix_, guard.prefix, guard.lock);
  erase(prefixes_by_lock_, guard.lock, guard.prefix);
  --count_;
  return true;
}

std::vector<const Guards::Index::value_type*> Guards::FindOverlapping(std::string_view key,
                                                                      std::string_view end) const {
  std::vector<const Index::value_type*> matches;
  const bool open_ended = end == std::string_view("\0", 1);
  if (!end.empty() && !open_ended && end <= key) return matches;
  // Finds the guards that are prefixes of `key`, longest first. No such guard is longer than the common prefix of
  // `rest` and the guard that sorts just before it.
  for (std::string_view rest = key; !rest.empty();) {
    auto before = locks_by_prefix_.upper_bound(rest);
    if (before == locks_by_prefix_.begin()) break;
    const std::string& prefix = (--before)->first;
    if (rest.starts_with(prefix)) {
      matches.push_back(&*before);
      rest = rest.substr(0, prefix.size() - 1);
    } else {
      rest = {rest.begin(), std::mismatch(rest.begin(), rest.end(), prefix.begin(), prefix.end()).first};
    }
  }
  if (end.empty() || QUORATE_BUG(lock_range_deletion_unchecked)) return matches;
  for (auto it = locks_by_prefix_.upper_bound(key); it != locks_by_prefix_.end() && (open_ended || it->first < end);
       ++it)
    matches.push_back(&*it);
  return matches;
}

}  // namespace quorate::coord
