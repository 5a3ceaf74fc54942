#include "coord/consul/indexes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/bug.h"
#include "base/limits/sliced_task.h"

namespace quorate::coord::consul {
namespace {

bool IsKeyTopic(std::string_view topic) {
  return topic.starts_with(static_cast<char>(TopicKind::kKey));
}

// Returns the floor that an import or a restore has set for all indexes. It is stored as the mark of the empty topic.
Index FloorIndex(const Store& store) {
  const TopicMark* floor = store.Find<TopicMark>("");
  return floor == nullptr ? 1 : floor->index;
}

bool TopicExists(const Store& store, std::string_view topic) {
  const std::string_view name = topic.substr(1);
  switch (static_cast<TopicKind>(topic[0])) {
    case TopicKind::kKey:
      return store.Find<Entry>(name) != nullptr;
    case TopicKind::kService:
      return !store.Lookup<Service>(By::kName, name).empty();
    case TopicKind::kNode:
    case TopicKind::kNodeChecks:
      return store.Find<Node>(name) != nullptr;
    case TopicKind::kSession:
      return store.Find<Session>(name) != nullptr;
    default:
      return true;
  }
}

bool AreAdjacent(const Store& store, const std::string& low, const std::string& high) {
  if (low[0] != high[0]) return false;
  if (IsKeyTopic(low)) {
    const Entry* next = store.All<Entry>({}, std::string_view(low).substr(1)).first();
    return next == nullptr || next->key > std::string_view(high).substr(1);
  }
  const TopicMark* next = store.All<TopicMark>({}, low).first();
  return next == nullptr || next->topic > high;
}

void AddTombstoneRange(Store& store, TombstoneRange range) {
  const auto merge = [&](const TombstoneRange& other) {
    range = {std::min(range.first, other.first), std::max(range.last, other.last), std::max(range.index, other.index)};
    store.Erase<TombstoneRange>(other.last);
  };
  while (const TombstoneRange* above = store.All<TombstoneRange>({}, range.first).first()) {
    if (above->first > range.last && !AreAdjacent(store, range.last, above->first)) break;
    merge(*above);
  }
  const TombstoneRange* below = store.FindBefore<TombstoneRange>(range.first);
  if (below != nullptr && AreAdjacent(store, below->last, range.first)) merge(*below);
  store.Put(std::move(range));
}

}  // namespace

std::string TopicOf(TopicKind kind, std::string_view name) {
  std::string topic(1, static_cast<char>(kind));
  topic += kind == TopicKind::kKey ? name : std::string_view(Lower(name));
  return topic;
}

Index IndexOf(const Store& store, std::string_view topic) {
  if (const Entry* entry = IsKeyTopic(topic) ? store.Find<Entry>(topic.substr(1)) : nullptr) return entry->modify_index;
  const Index floor = FloorIndex(store);
  if (const TopicMark* mark = store.Find<TopicMark>(topic)) return std::max(floor, mark->index);
  if (const Tombstone* tombstone = store.Find<Tombstone>(topic)) return std::max(floor, tombstone->index);
  const TombstoneRange* range = store.All<TombstoneRange>({}, topic).first();
  return range != nullptr && range->first <= topic ? std::max(floor, range->index) : floor;
}

Index IndexOfKeys(const Store& store, std::string_view prefix, std::string_view from, std::string_view last) {
  const auto past_end = [&](std::string_view key) {
    return (key > prefix && !key.starts_with(prefix)) || (!last.empty() && key > last);
  };
  const std::string key_prefix = TopicOf(TopicKind::kKey), first = TopicOf(TopicKind::kKey, std::max(prefix, from));
  Index index = FloorIndex(store);
  for (const Entry& entry : store.All<Entry>(prefix, from)) {
    if (past_end(entry.key)) break;
    SlicedTask::CountWork(kVisitWork);
    index = std::max(index, entry.modify_index);
  }
  for (const Tombstone& tombstone : store.All<Tombstone>(key_prefix, first)) {
    if (past_end(std::string_view(tombstone.topic).substr(1)) || QUORATE_BUG(consul_prefix_forgets_deletions)) break;
    SlicedTask::CountWork(kVisitWork);
    index = std::max(index, tombstone.index);
  }
  for (const TombstoneRange& range : store.All<TombstoneRange>(key_prefix, first)) {
    if (past_end(std::string_view(range.first).substr(1))) break;
    index = std::max(index, range.index);
  }
  return index;
}

Index IndexOfCatalog(const Store& store) {
  Index index = 0;
  for (const TopicKind kind :
       {TopicKind::kNodes, TopicKind::kServices, TopicKind::kChecks, TopicKind::kQueries, TopicKind::kAcls}) {
    index = std::max(index, IndexOf(store, TopicOf(kind)));
  }
  return index;
}

// If a command deletes a large tree, its keys go straight into tombstone ranges. Individual tombstones would only evict
// each other.
void MarkChanged(Store& store, const Strings& topics, Index index) {
  std::vector<TombstoneRange> ranges;
  for (const std::string& topic : topics) {
    if (store.Find<Tombstone>(topic) != nullptr) store.Erase<Tombstone>(topic);
    if (topic.empty() || TopicExists(store, topic)) {
      if (!IsKeyTopic(topic)) store.Put(TopicMark{topic, index});
    } else if (!IsKeyTopic(topic)) {
      store.Erase<TopicMark>(topic);
      if (!QUORATE_BUG(consul_index_goes_with_service)) store.Put(Tombstone{topic, index});
    } else if (topics.size() <= kTombstonesMax) {
      store.Put(Tombstone{topic, index});
    } else if (!ranges.empty() && AreAdjacent(store, ranges.back().last, topic)) {
      ranges.back().last = topic;
    } else {
      ranges.push_back({topic, topic, index});
    }
  }
  for (TombstoneRange& range : ranges) AddTombstoneRange(store, std::move(range));
  while (store.count<Tombstone>() > kTombstonesMax) {
    const Tombstone& oldest = *store.Lookup<Tombstone>(By::kOrder).begin();
    AddTombstoneRange(store, {oldest.topic, oldest.topic, oldest.index});
    store.Erase<Tombstone>(oldest.topic);
  }
}

void RaiseIndexes(Store& store, Index index) {
  if (store.record_count() == 0) return;

  std::vector<const Entry*> entries;  // A replaced record stays readable until the commit.
  entries.reserve(store.count<Entry>());
  for (const Entry& entry : store.All<Entry>()) entries.push_back(&entry);
  for (const Entry* old_entry : entries) {
    Entry entry = *old_entry;
    entry.modify_index = index;
    entry.lock_index = std::max<std::uint64_t>(entry.lock_index, index);
    store.Put(std::move(entry));
  }

  store.Put(TopicMark{"", index});
  store.Commit({""});  // The empty topic says that anything may have changed.
}

}  // namespace quorate::coord::consul
