#include "coord/txn/pending_writes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "coord/txn/intent_lock_index.h"

namespace quorate::coord::cross_space {

void PendingWrites::IndexNewChanges() {
  for (; indexed_ < changes_.size(); ++indexed_) {
    const Change& change = changes_[indexed_];
    change.erases ? AddDelete(change.key, change.value_or_end) : void(puts_[change.key] = {indexed_});
  }
}

void PendingWrites::AddDelete(const std::string& key, const std::string& end) {
  if (!Covers(key, end, key)) return;
  for (auto put = puts_.lower_bound(key); put != puts_.end() && Covers(key, end, put->first); ++put) {
    put->second.deleted = true;
  }
  auto merged = deletes_.upper_bound(key);
  const bool extends = merged != deletes_.begin() && Covers(std::prev(merged)->first, std::prev(merged)->second, key);
  merged = extends ? std::prev(merged) : deletes_.emplace_hint(merged, key, end);
  merged->second = LaterEnd(merged->second, end);
  auto next = std::next(merged);
  while (next != deletes_.end() && Covers(merged->first, merged->second, next->first)) {
    merged->second = LaterEnd(merged->second, next->second);
    next = deletes_.erase(next);
  }
}

bool PendingWrites::Deletes(std::string_view key, std::string_view end) const {
  const auto overlaps = [&](auto range) { return Overlap(key, end, range->first, range->second); };
  const auto next = deletes_.upper_bound(key);
  return (next != deletes_.end() && overlaps(next)) || (next != deletes_.begin() && overlaps(std::prev(next)));
}

bool PendingWrites::Affects(std::string_view key, std::string_view end) {
  IndexNewChanges();
  const auto put = puts_.lower_bound(key);
  return (put != puts_.end() && Covers(key, end, put->first)) || Deletes(key, end);
}

std::vector<store::KeyValue> PendingWrites::Overlay(std::string_view key, std::string_view end,
                                                    std::vector<store::KeyValue> stored, bool keys_only, Revision next,
                                                    store::ReadBudget* budget) {
  IndexNewChanges();
  std::erase_if(stored, [this](const store::KeyValue& kv) { return Deletes(kv.key.view(), {}); });
  std::vector<store::KeyValue> kvs;
  auto old = stored.begin();
  for (auto put = puts_.lower_bound(key); put != puts_.end() && Covers(key, end, put->first); ++put) {
    const Change& change = changes_[put->second.change];
    if (!budget->TryConsume(change.key.size() + (keys_only ? 0 : change.value_or_end.size()))) break;
    if (put->second.deleted) continue;
    while (old != stored.end() && old->key.view() < change.key) kvs.push_back(std::move(*old++));
    store::KeyValue kv{
        Bytes::Copy(change.key), keys_only ? Bytes() : Bytes::Copy(change.value_or_end), next, next, 1, change.lease};
    if (old != stored.end() && old->key.view() == change.key) {
      kv.create_revision = old->create_revision;
      kv.version = old->version + 1;
      ++old;
    }
    kvs.push_back(std::move(kv));
  }
  std::move(old, stored.end(), std::back_inserter(kvs));
  return kvs;
}

}  // namespace quorate::coord::cross_space
