#include "coord/watch_hub.h"

#include <algorithm>
#include <optional>

#include "base/bug.h"
#include "base/check.h"

namespace quorate::coord {
namespace {

bool Filtered(const Watch& watch, store::Event::Type type) {
  return type == store::Event::Type::kPut ? watch.no_put : watch.no_delete;
}

// Returns the most that has to be loaded for the previous value of `event`.
std::uint64_t PreviousBytes(const store::Keyspace& keys, const store::Event& event) {
  return event.replaced.empty() ? keys.SizeOf(event.kv.key.view(), {}, event.kv.mod_revision - 1) : 0;
}

// Ends the chunk with the revision at which the previous values of its events reach `max_bytes`. A chunk of deletions
// is small, but the values that they deleted may not be.
void LimitPreviousBytes(const store::Keyspace& keys, std::uint64_t max_bytes, store::HistoryChunk* chunk) {
  std::uint64_t bytes = 0;
  for (auto event = chunk->events.begin(); event != chunk->events.end(); ++event) {
    if (event->kv.mod_revision > chunk->covered) {
      chunk->events.erase(event, chunk->events.end());
      return;
    }
    bytes += PreviousBytes(keys, *event);
    if (bytes >= max_bytes) chunk->covered = event->kv.mod_revision;
  }
}

}  // namespace

AppliedWatchHub::AppliedWatchHub(store::Timeline& timeline, const WatchLimits& limits)
    : limits_(limits), timeline_(&timeline), delivered_(timeline.revision()) {}

void AppliedWatchHub::Rebase(store::Timeline& timeline) {
  timeline_ = &timeline;
  timeline_life_ = std::make_shared<const bool>(true);
  queue_reader_ = oldest_reader_ = newest_reader_ = {};
  SkipTo(timeline.revision());
}

void AppliedWatchHub::OnApplied(Revision revision, std::vector<store::Event> events) {
  if (queue_.empty() && synced_.empty()) {
    delivered_ = revision;
    return;
  }
  std::erase_if(events, [](const store::Event& event) { return event.model != store::Model::kEtcd; });
  if (events.empty()) {
    (queue_.empty() ? delivered_ : queue_.back().revision) = revision;
    return;
  }
  queued_events_ += events.size();
  queue_.push_back({revision, std::move(events)});
  if (queued_events_ > limits_.queue_events) DropQueue();
}

// Of a watch that wants previous values and is gone, the place is still counted if it was not given back.
Accounts AppliedWatchHub::accounts() const {
  std::size_t wanted = previous_wanted_;
  for (const auto& [handle, watch] : watches_) wanted -= watch->prev_kv ? 1 : 0;
  return {{"events for watches", queued_events_},        {"events in delivery", batch_.size()},
          {"deliveries", deliveries_ + due_.size()},     {"watches that are behind", behind_.size()},
          {"watches that cannot take", blocked_.size()}, {"previous values that nobody wants", wanted}};
}

WatchHandle AppliedWatchHub::Add(WatchRequest request, WatchSink* sink) {
  if (request.start_revision == 0) request.start_revision = timeline_->revision() + 1;
  if (request.prev_kv) ++previous_wanted_;
  const WatchHandle handle = ++last_handle_;
  const auto added = watches_.emplace_hint(watches_.end(), handle, Watch::Make(handle, request, sink));
  PlaceByPosition(added->second.get());
  return handle;
}

void AppliedWatchHub::Cancel(WatchHandle handle) {
  const auto found = watches_.find(handle);
  if (found == watches_.end()) return;
  TakeOut(found->second.get());
  Forget(found);
}

std::unique_ptr<Watch> AppliedWatchHub::Forget(Watches::iterator watch) {
  std::unique_ptr<Watch> gone = std::move(watch->second);
  if (gone->prev_kv) --previous_wanted_;
  watches_.erase(watch);
  return gone;
}

// Events that were gathered and not yet delivered count: a progress reply must not overtake them.
bool AppliedWatchHub::Synced(WatchHandle handle) const {
  const auto found = watches_.find(handle);
  if (found == watches_.end()) return false;
  const Watch& watch = *found->second;
  if (QUORATE_BUG(coord_watch_progress_before_events)) return watch.where == Where::kSynced;
  return watch.where == Where::kSynced && watch.due == 0 && queue_.empty() && watch.next <= delivered_ + 1;
}

bool AppliedWatchHub::Pump() {
  if (due_.empty()) {
    if (!blocked_.empty()) Unblock();
    TellCompacted();
    if (!queue_reader_.loading) DispatchQueue();
    if (!behind_.empty() && !oldest_reader_.loading) CatchUp(oldest_reader_, behind_.begin()->first);
    if (NewestMayCatchUp()) CatchUp(newest_reader_, behind_.rbegin()->first);
    for (Reader* reader : {&oldest_reader_, &newest_reader_}) {
      if (behind_.empty() && !reader->loading) *reader = {};
    }
  }
  DeliverSome();
  return !due_.empty() || (!queue_.empty() && !queue_reader_.loading) ||
         (!behind_.empty() && !oldest_reader_.loading) || NewestMayCatchUp();
}

bool AppliedWatchHub::NewestMayCatchUp() const {
  return oldest_reader_.loading && !newest_reader_.loading && !behind_.empty() &&
         behind_.rbegin()->first > behind_.begin()->first;
}

void AppliedWatchHub::Place(Watch* watch, Where where) {
  watch->where = where;
  if (where == Where::kSynced) synced_.Add(watch);
  if (where == Where::kBehind) behind_.insert({watch->next, watch->handle});
  if (where == Where::kBlocked) blocked_.insert(watch->handle);
}

void AppliedWatchHub::PlaceByPosition(Watch* watch) {
  Place(watch, watch->next > delivered_ ? Where::kSynced : Where::kBehind);
}

void AppliedWatchHub::TakeOut(Watch* watch) {
  if (watch->where == Where::kSynced) synced_.Remove(watch);
  if (watch->where == Where::kBehind) behind_.erase({watch->next, watch->handle});
  if (watch->where == Where::kBlocked) blocked_.erase(watch->handle);
  watch->where = Where::kNowhere;
}

void AppliedWatchHub::Unblock() {
  for (auto it = blocked_.begin(); it != blocked_.end();) {
    Watch* watch = watches_.at(*it).get();
    if (!watch->sink->CanTake()) {
      ++it;
      continue;
    }
    it = blocked_.erase(it);
    PlaceByPosition(watch);
  }
}

void AppliedWatchHub::TellCompacted() {
  const Revision compacted = keys().compact_revision();
  for (std::size_t told = 0; told < limits_.group && !behind_.empty(); ++told) {
    const auto [next, handle] = *behind_.begin();
    if (next >= compacted) return;
    const auto watch = watches_.find(handle);
    TakeOut(watch->second.get());
    if (!watch->second->sink->CanTake()) {
      Place(watch->second.get(), Where::kBlocked);
      continue;
    }
    const std::unique_ptr<Watch> gone = Forget(watch);
    gone->sink->OnCompacted(gone->id, compacted);
  }
}

void AppliedWatchHub::DispatchQueue() {
  std::size_t events = 0;
  while (!queue_.empty() && events < limits_.pump_events && deliveries_ < limits_.deliveries) {
    const Applied& applied = queue_.front();
    if (FindMissingPrevious(synced_, applied.events, queue_reader_)) return LoadPreviousOfQueue();
    for (const store::Event& event : applied.events) Gather(synced_, event, queue_reader_);
    events += applied.events.size();
    queued_events_ -= applied.events.size();
    delivered_ = applied.revision;
    queue_.pop_front();
  }
  if (queue_.empty()) queue_reader_.previous.reset();
}

// One load covers many revisions. With a load for each, the queue could not drain faster than one revision per round
// trip to the read pool.
void AppliedWatchHub::LoadPreviousOfQueue() {
  queue_reader_.previous.reset();
  std::size_t events = 0;
  std::uint64_t bytes = 0;
  for (const Applied& applied : queue_) {
    FindMissingPrevious(synced_, applied.events, queue_reader_);
    events += applied.events.size();
    for (const store::Event& event : applied.events) bytes += PreviousBytes(keys(), event);
    if (events >= limits_.pump_events || bytes >= limits_.chunk_bytes) break;
  }
  timeline_->Load(queue_reader_.previous, BeginLoad(queue_reader_));
}

// Nobody pumps as fast as entries are applied: whoever was up to date reads the rest from history instead.
void AppliedWatchHub::DropQueue() {
  SkipTo(queue_.back().revision);
}

// Everybody who was up to date is behind now, by what lies between.
void AppliedWatchHub::SkipTo(Revision revision) {
  const Revision position = delivered_ + 1;
  delivered_ = revision;
  queue_.clear();
  queued_events_ = 0;
  for (auto& [handle, watch] : watches_) {
    if (watch->where != Where::kSynced || watch->next > delivered_) continue;
    TakeOut(watch.get());
    watch->next = std::max(watch->next, position);
    PlaceByPosition(watch.get());
  }
}

std::vector<Watch*> AppliedWatchHub::TakeGroup(Revision from) {
  std::vector<Watch*> group;
  for (std::size_t i = 0; i < limits_.group; ++i) {
    const auto first = behind_.lower_bound({from, 0});
    if (first == behind_.end()) break;
    Watch* watch = watches_.at(first->second).get();
    TakeOut(watch);
    if (watch->sink->CanTake()) {
      group.push_back(watch);
    } else {
      Place(watch, Where::kBlocked);
    }
  }
  return group;
}

void AppliedWatchHub::CatchUp(Reader& reader, Revision from) {
  const Revision compacted = keys().compact_revision();
  if (reader.history) {
    const auto first = behind_.lower_bound({std::max(reader.history->from, compacted), 0});
    if (first != behind_.end() && first->first <= reader.history->covered) {
      from = first->first;
    } else {
      reader = {};
    }
  }
  if (from < compacted) return;  // TellCompacted had more than it does at once
  if (!reader.history) ReadHistory(reader, from);
  if (!reader.history) return;
  const std::vector<Watch*> group = TakeGroup(from);
  if (std::ranges::any_of(group, &Watch::prev_kv)) LimitPreviousBytes(keys(), limits_.chunk_bytes, &*reader.history);
  bool ready = false;
  {
    WatchIndex index;
    for (Watch* watch : group) index.Add(watch);
    ready = !FindMissingPrevious(index, reader.history->events, reader);
    for (const store::Event& event : reader.history->events) {
      if (ready) Gather(index, event, reader);
    }
  }
  for (Watch* watch : group) {
    if (watch->where == Where::kBehind) continue;  // It was deferred.
    if (ready && watch->next <= reader.history->covered) {
      watch->next = reader.history->covered + (QUORATE_BUG(coord_watch_skips_event_at_catch_up) ? 2 : 1);
    }
    PlaceByPosition(watch);
  }
  if (!ready) return timeline_->Load(reader.previous, BeginLoad(reader));
  reader = {};
}

void AppliedWatchHub::ReadHistory(Reader& reader, Revision from) {
  if (timeline_->HistoryInMemory(from)) {
    store::HistoryChunk& history = reader.history.emplace(store::HistoryChunk{from, from, {}});
    history.covered = timeline_->History(store::Model::kEtcd, from, delivered_, limits_.pump_events,
                                         [&](const store::Event& event) { history.events.push_back(event); });
    return;
  }
  timeline_->LoadHistory(
      store::Model::kEtcd, from, delivered_, limits_.pump_events, limits_.chunk_bytes,
      [&reader, life = std::weak_ptr(timeline_life_), end_load = BeginLoad(reader)](Result<store::HistoryChunk> chunk) {
        const Status status = chunk.status();
        if (status.ok() && !life.expired()) reader.history = *std::move(chunk);
        end_load(status);
      });
}

// After a failure, whoever pumps next tries again.
std::function<void(const Status&)> AppliedWatchHub::BeginLoad(Reader& reader) {
  reader.loading = true;
  return [this, &reader, life = std::weak_ptr(timeline_life_)](const Status& status) {
    if (life.expired()) return;
    reader.loading = false;
    if (status.ok() && wake_) wake_();
  };
}

bool AppliedWatchHub::FindMissingPrevious(const WatchIndex& index, const std::vector<store::Event>& events,
                                          Reader& reader) {
  if (previous_wanted_ == 0) return false;
  if (reader.previous == nullptr) reader.previous = std::make_shared<store::ReadSet>();
  for (const store::Event& event : events) {
    bool wanted = false;
    index.Find(event.kv.key.view(), [&](const Watch& watch) {
      wanted = wanted || (watch.prev_kv && event.kv.mod_revision >= watch.next && !Filtered(watch, event.type));
    });
    if (wanted) PreviousOf(event, reader.previous.get());
  }
  return !reader.previous->missing.empty();
}

std::optional<store::KeyValue> AppliedWatchHub::PreviousOf(const store::Event& event, store::ReadSet* reads) const {
  const Revision before = event.kv.mod_revision - 1;
  if (before < keys().compact_revision()) return std::nullopt;
  if (!event.replaced.empty()) {
    store::KeyValue replaced = store::MustDecodePut(event.replaced);
    if (replaced.mod_revision <= before) return replaced;  // Otherwise the transaction wrote the key twice.
  }
  return keys().Get(event.kv.key.view(), before, reads);
}

void AppliedWatchHub::Gather(WatchIndex& index, const store::Event& event, const Reader& reader) {
  const Revision revision = event.kv.mod_revision;
  const auto place = static_cast<std::uint32_t>(batch_.size());
  bool wanted = false;
  bool previous_wanted = false;
  index.Find(event.kv.key.view(), [&](Watch& watch) {
    if (revision < watch.next || Filtered(watch, event.type)) return;
    if (watch.due == 0) {
      due_.push_back({watch.handle, {}});
      watch.due = static_cast<std::uint32_t>(due_.size());
    }
    due_[watch.due - 1].events.push_back(place);
    ++deliveries_;
    wanted = true;
    previous_wanted = previous_wanted || watch.prev_kv;
  });
  if (!wanted) return;
  batch_.push_back(
      {{event.type, event.kv, event.model}, previous_wanted ? PreviousOf(event, reader.previous.get()) : std::nullopt});
  // A revision is delivered whole, and one revision may have a million events for each of many watches.
  if (deliveries_ > 2 * limits_.deliveries) DeferHalf(index);
}

void AppliedWatchHub::DeferHalf(WatchIndex& index) {
  for (const std::size_t kept = (due_.size() + 1) / 2; due_.size() > kept; due_.pop_back()) {
    const Due& due = due_.back();
    Watch* watch = watches_.at(due.watch).get();
    (watch->where == Where::kSynced ? synced_ : index).Remove(watch);
    deliveries_ -= due.events.size();
    watch->due = 0;
    watch->next = batch_.at(due.events.front()).event.kv.mod_revision;
    Place(watch, Where::kBehind);
  }
}

// Callbacks may add and cancel watches, so each is looked up when its turn comes.
void AppliedWatchHub::DeliverSome() {
  for (std::size_t cost = 0; cost < limits_.pump_cost && !due_.empty(); cost += limits_.delivery_cost) {
    const Due due = std::move(due_.front());
    due_.pop_front();
    const auto found = watches_.find(due.watch);
    if (found == watches_.end()) continue;
    cost += due.events.size();
    DeliverTo(found->second.get(), due.events);
  }
  if (!due_.empty()) return;
  batch_.clear();  // now, not with the next event: values may be large
  deliveries_ = 0;
}

void AppliedWatchHub::DeliverTo(Watch* watch, const std::vector<std::uint32_t>& places) {
  CHECK(!places.empty());
  watch->due = 0;
  if (!watch->sink->CanTake()) {
    TakeOut(watch);
    watch->next = batch_.at(places.front()).event.kv.mod_revision;
    return Place(watch, Where::kBlocked);
  }
  std::vector<WatchEvent> events;
  events.reserve(places.size());
  for (const std::uint32_t place : places) {
    const WatchEvent& event = batch_.at(place);
    events.push_back({event.event, watch->prev_kv ? event.prev_kv : std::nullopt});
  }
  const Revision newest = events.back().event.kv.mod_revision;
  if (watch->where == Where::kSynced) watch->next = std::max(watch->next, newest + 1);
  events_sent_ += events.size();
  watch->sink->OnEvents(watch->id, newest, std::move(events));
}

}  // namespace quorate::coord
