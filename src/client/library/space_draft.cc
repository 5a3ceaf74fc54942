#include "client/library/space_draft.h"

#include <algorithm>
#include <string_view>

namespace quorate::client {
namespace {

bool IsInRange(const std::string& key, const Keys& keys) {
  if (keys.end.empty()) return key == keys.first;
  return key >= keys.first && (key < keys.end || keys.end == std::string_view("\0", 1));
}

}  // namespace

Found SpaceDraft::Read(const Keys& keys, Found stored, const CommittedInSpace& from) {
  std::vector<KeyValue>& items = stored.items;
  const std::int64_t mod_revision = items.empty() ? 0 : items.front().mod_revision;
  read_set_.try_emplace({keys.first, keys.end}, keys.end.empty() ? mod_revision : from.revision);
  space_id_ = from.space_id;
  if (!writes()) return stored;
  std::erase_if(items, [this](const KeyValue& item) {
    return puts_.contains(item.key) ||
           std::ranges::any_of(erased_, [&item](const Keys& erased) { return IsInRange(item.key, erased); });
  });
  for (const auto& [key, put] : puts_) {
    if (IsInRange(key, keys)) items.push_back({.key = key, .value = put.value, .lease = put.lease});
  }
  std::ranges::sort(items, {}, &KeyValue::key);
  stored.count = std::ssize(items);
  return stored;
}

void SpaceDraft::Erase(const Keys& keys) {
  std::erase_if(puts_, [&keys](const auto& put) { return IsInRange(put.first, keys); });
  erased_.push_back(keys);
}

SpacePart SpaceDraft::ToValidationPart(const std::string& space) const {
  SpacePart part{.space = space, .space_id = space_id_};
  for (const auto& [keys, revision] : read_set_) {
    if (keys.second.empty()) {
      part.txn.conditions.push_back(ModRevision(keys.first) == revision);
    } else {
      part.unchanged.push_back({Keys::Range(keys.first, keys.second), revision});
    }
  }
  return part;
}

SpacePart SpaceDraft::ToCommitPart(const std::string& space) const {
  SpacePart part = ToValidationPart(space);
  part.fences = fences_;
  for (const Keys& keys : erased_) AddDeletes(keys, &part.txn);
  for (const auto& [key, put] : puts_) part.txn.then_steps.push_back({put});
  return part;
}

// Splits the deleted range around the buffered puts, because a Txn must not write a key twice.
void SpaceDraft::AddDeletes(Keys rest, Txn* txn) const {
  for (const auto& [key, put] : puts_) {
    if (!IsInRange(key, rest)) continue;
    if (rest.end.empty()) return;
    if (rest.first < key) txn->then_steps.push_back({Delete{Keys::Range(rest.first, key)}});
    rest.first = key + '\0';
  }
  if (IsInRange(rest.first, rest)) txn->then_steps.push_back({Delete{std::move(rest)}});
}

}  // namespace quorate::client
