#include "coord/consul/indexes.h"

#include <algorithm>

#include "base/bug.h"

namespace quorate::coord::consul {
namespace {

bool IsOfKey(std::string_view topic) {
  return topic.starts_with(static_cast<char>(About::kKey));
}

// The mark without a topic: where an import or a restore has put all indexes.
Index Floor(const Store& store) {
  const Mark* floor = store.Find<Mark>("");
  return floor == nullptr ? 1 : floor->index;
}

bool IsAlive(const Store& store, std::string_view topic) {
  const std::string_view name = topic.substr(1);
  switch (static_cast<About>(topic[0])) {
    case About::kKey:
      return store.Find<Entry>(name) != nullptr;
    case About::kService:
      return !store.Linked<Service>(By::kName, name).empty();
    case About::kNode:
    case About::kNodeChecks:
      return store.Find<Node>(name) != nullptr;
    case About::kSession:
      return store.Find<Session>(name) != nullptr;
    default:
      return true;
  }
}

bool AreNeighbours(const Store& store, const std::string& low, const std::string& high) {
  if (low[0] != high[0]) return false;
  if (IsOfKey(low)) {
    const Entry* next = store.All<Entry>({}, std::string_view(low).substr(1)).first();
    return next == nullptr || next->key > std::string_view(high).substr(1);
  }
  const Mark* next = store.All<Mark>({}, low).first();
  return next == nullptr || next->topic > high;
}

void AddGap(Store& store, Gap gap) {
  const auto merge = [&](const Gap& other) {
    gap = {std::min(gap.first, other.first), std::max(gap.last, other.last), std::max(gap.index, other.index)};
    store.Erase<Gap>(other.last);
  };
  while (const Gap* above = store.All<Gap>({}, gap.first).first()) {
    if (above->first > gap.last && !AreNeighbours(store, gap.last, above->first)) break;
    merge(*above);
  }
  const Gap* below = store.Before<Gap>(gap.first);
  if (below != nullptr && AreNeighbours(store, below->last, gap.first)) merge(*below);
  store.Put(std::move(gap));
}

}  // namespace

std::string TopicOf(About about, std::string_view name) {
  std::string topic(1, static_cast<char>(about));
  topic += about == About::kKey ? name : std::string_view(Lower(name));
  return topic;
}

Index IndexOf(const Store& store, std::string_view topic) {
  if (const Entry* entry = IsOfKey(topic) ? store.Find<Entry>(topic.substr(1)) : nullptr) return entry->modify_index;
  const Index floor = Floor(store);
  if (const Mark* mark = store.Find<Mark>(topic)) return std::max(floor, mark->index);
  if (const Tombstone* tombstone = store.Find<Tombstone>(topic)) return std::max(floor, tombstone->index);
  const Gap* gap = store.All<Gap>({}, topic).first();
  return gap != nullptr && gap->first <= topic ? std::max(floor, gap->index) : floor;
}

Index IndexOfKeys(const Store& store, std::string_view prefix, std::string_view from, std::string_view last) {
  const auto beyond = [&](std::string_view key) {
    return (key > prefix && !key.starts_with(prefix)) || (!last.empty() && key > last);
  };
  const std::string keys = TopicOf(About::kKey), first = TopicOf(About::kKey, std::max(prefix, from));
  Index index = Floor(store);
  for (const Entry& entry : store.All<Entry>(prefix, from)) {
    if (beyond(entry.key)) break;
    index = std::max(index, entry.modify_index);
  }
  for (const Tombstone& tombstone : store.All<Tombstone>(keys, first)) {
    if (beyond(std::string_view(tombstone.topic).substr(1)) || QUORATE_BUG(consul_prefix_forgets_deletions)) break;
    index = std::max(index, tombstone.index);
  }
  for (const Gap& gap : store.All<Gap>(keys, first)) {
    if (beyond(std::string_view(gap.first).substr(1))) break;
    index = std::max(index, gap.index);
  }
  return index;
}

Index IndexOfCatalog(const Store& store) {
  Index index = 0;
  for (const About about : {About::kNodes, About::kServices, About::kChecks, About::kQueries, About::kAcls}) {
    index = std::max(index, IndexOf(store, TopicOf(about)));
  }
  return index;
}

// The keys of a large tree become gaps at once: their tombstones would only push each other out.
void MarkChanged(Store& store, const Texts& topics, Index index) {
  std::vector<Gap> gaps;
  for (const std::string& topic : topics) {
    if (store.Find<Tombstone>(topic) != nullptr) store.Erase<Tombstone>(topic);
    if (topic.empty() || IsAlive(store, topic)) {
      if (!IsOfKey(topic)) store.Put(Mark{topic, index});
    } else if (!IsOfKey(topic)) {
      store.Erase<Mark>(topic);
      if (!QUORATE_BUG(consul_index_goes_with_service)) store.Put(Tombstone{topic, index});
    } else if (topics.size() <= kTombstonesMax) {
      store.Put(Tombstone{topic, index});
    } else if (!gaps.empty() && AreNeighbours(store, gaps.back().last, topic)) {
      gaps.back().last = topic;
    } else {
      gaps.push_back({topic, topic, index});
    }
  }
  for (Gap& gap : gaps) AddGap(store, std::move(gap));
  while (store.count<Tombstone>() > kTombstonesMax) {
    const Tombstone& oldest = *store.Linked<Tombstone>(By::kOrder).begin();
    AddGap(store, {oldest.topic, oldest.topic, oldest.index});
    store.Erase<Tombstone>(oldest.topic);
  }
}

}  // namespace quorate::coord::consul
