#include "coord/watch_hub.h"

#include <algorithm>
#include <optional>
#include <ranges>

#include "absl/container/flat_hash_set.h"
#include "base/bug.h"
#include "base/check.h"
#include "base/log.h"
#include "coord/kv/previous_value.h"

namespace quorate::coord {
namespace {

std::uint64_t WatchBytes(std::string_view key, std::string_view end) {
  constexpr std::uint64_t kBookkeepingBytes = 200;  // In the hub, on the client's stream, and between the two threads.
  return sizeof(Watch) + kBookkeepingBytes + 2 * (key.size() + end.size());
}

// Ends the chunk with the revision at which the previous values of its events reach `max_bytes`. A chunk of deletions
// is small, but the values that they deleted may not be. If several events of one revision have more than that, the
// chunk ends before this revision, and the revision is returned.
std::optional<Revision> LimitPreviousBytes(const store::Keyspace& keys, std::uint64_t max_bytes,
                                           store::HistoryChunk* chunk) {
  const auto have_same_revision = [](const store::Event& a, const store::Event& b) {
    return a.kv.mod_revision == b.kv.mod_revision;
  };

  std::optional<Revision> large;
  std::uint64_t bytes = 0;
  std::size_t kept_events = 0;
  for (const auto events : chunk->events | std::views::chunk_by(have_same_revision)) {
    const Revision revision = events.front().kv.mod_revision;
    std::uint64_t revision_bytes = 0;
    for (const store::Event& event : events) revision_bytes += PreviousBytes(keys, event);
    if (events.size() > 1 && revision_bytes > max_bytes) {
      large = revision;
      chunk->covered = revision - 1;
      break;
    }

    kept_events += events.size();
    bytes += revision_bytes;
    if (bytes >= max_bytes) {
      chunk->covered = revision;
      break;
    }
  }
  chunk->events.resize(kept_events);
  return large;
}

}  // namespace

AppliedWatchHub::AppliedWatchHub(store::Timeline& timeline, const WatchLimits& limits,
                                 std::shared_ptr<MemoryAccount> account)
    : limits_(limits), account_(std::move(account)), timeline_(&timeline), delivered_(timeline.revision()) {}

void AppliedWatchHub::Rebase(store::Timeline& timeline) {
  timeline_ = &timeline;
  timeline_life_ = std::make_shared<const bool>(true);
  queue_reader_ = oldest_reader_ = newest_reader_ = {};
  for (auto& [handle, watch] : watches_) {
    if (watch->where != Where::kInLargeRevision) continue;
    TakeOut(watch.get());
    Place(watch.get(), Where::kBehind);
  }
  large_.reset();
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
  return {{"events for watches", queued_events_},       {"events in delivery", batch_.size()},
          {"deliveries", deliveries_ + due_.size()},    {"watches that are behind", BehindCount()},
          {"watches that cannot take", blocked_count_}, {"previous values that nobody wants", wanted}};
}

WatchHandle AppliedWatchHub::Add(WatchRequest request, WatchSink* sink) {
  if (request.start_revision == 0) request.start_revision = timeline_->revision() + 1;
  if (request.prev_kv) ++previous_wanted_;
  const WatchHandle handle = ++last_handle_;
  const auto added = watches_.emplace_hint(watches_.end(), handle, Watch::Make(handle, request, sink));
  watch_bytes_ += WatchBytes(request.key, request.end);
  PlaceByPosition(added->second.get());
  return handle;
}

bool AppliedWatchHub::ReserveMemoryFor(const WatchRequest& request) {
  return watch_memory_.TryResize(watch_bytes_ + WatchBytes(request.key, request.end));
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
  watch_bytes_ -= WatchBytes(gone->key(), gone->end());
  watch_memory_.ShrinkTo(watch_bytes_);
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
  may_unblock_ = !blocked_.empty();
  return Deliver();
}

bool AppliedWatchHub::Deliver() {
  if (due_.empty()) {
    if (std::exchange(may_unblock_, false)) Unblock();
    TellCompacted();
    if (!queue_reader_.loading) DispatchQueue();
    if (!behind_.empty() && !oldest_reader_.loading) CatchUp(oldest_reader_, behind_.begin()->first);
    if (NewestMayCatchUp()) CatchUp(newest_reader_, behind_.rbegin()->first);
    for (Reader* reader : {&oldest_reader_, &newest_reader_}) {
      if (behind_.empty() && !reader->loading) *reader = {};
    }
  }
  DeliverSome();
  if (HasLargeRevisionWork()) AdvanceLargeRevision();
  return !due_.empty() || may_unblock_ || HasLargeRevisionWork() || (!queue_.empty() && !queue_reader_.loading) ||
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
  if (where == Where::kBlocked) Block(*watch);
  if (where == Where::kBeforeLargeRevision) before_large_.insert({watch->next, watch->handle});
  if (where == Where::kInLargeRevision) large_.value().Add(watch);
}

void AppliedWatchHub::PlaceByPosition(Watch* watch) {
  Place(watch, watch->next > delivered_ ? Where::kSynced : Where::kBehind);
}

void AppliedWatchHub::TakeOut(Watch* watch) {
  if (watch->where == Where::kSynced) synced_.Remove(watch);
  if (watch->where == Where::kBehind) behind_.erase({watch->next, watch->handle});
  if (watch->where == Where::kBlocked) RemoveFromBlocked(*watch);
  if (watch->where == Where::kBeforeLargeRevision) before_large_.erase({watch->next, watch->handle});
  if (watch->where == Where::kInLargeRevision) large_.value().Remove(watch);
  watch->where = Where::kNowhere;
}

void AppliedWatchHub::Block(const Watch& watch) {
  const auto [entry, is_new] = blocked_sink_numbers_.try_emplace(watch.sink, last_sink_number_ + 1);
  if (is_new) blocked_[++last_sink_number_].sink = watch.sink;
  blocked_.at(entry->second).watches.insert(watch.handle);
  ++blocked_count_;
}

void AppliedWatchHub::RemoveFromBlocked(const Watch& watch) {
  const auto blocked = blocked_.find(blocked_sink_numbers_.at(watch.sink));
  blocked->second.watches.erase(watch.handle);
  --blocked_count_;
  if (!blocked->second.watches.empty()) return;

  blocked_sink_numbers_.erase(watch.sink);
  blocked_.erase(blocked);
}

void AppliedWatchHub::Unblock() {
  for (auto blocked = blocked_.begin(); blocked != blocked_.end();) {
    if (!blocked->second.sink->CanTake()) {
      ++blocked;
      continue;
    }

    for (const WatchHandle handle : blocked->second.watches) PlaceByPosition(watches_.at(handle).get());
    blocked_count_ -= blocked->second.watches.size();
    blocked_sink_numbers_.erase(blocked->second.sink);
    blocked = blocked_.erase(blocked);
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
    if (WantsTooManyPreviousBytes(applied.events)) {
      if (due_.empty()) DropQueue();  // Otherwise the earlier revisions are delivered first.
      break;
    }
    if (FindMissingPrevious(synced_, applied.events, queue_reader_)) return LoadPreviousOfQueue();
    for (const store::Event& event : applied.events) Gather(synced_, event, queue_reader_);
    events += applied.events.size();
    queued_events_ -= applied.events.size();
    delivered_ = applied.revision;
    queue_.pop_front();
  }
  if (queue_.empty()) queue_reader_.previous.reset();
}

bool AppliedWatchHub::WantsTooManyPreviousBytes(const std::vector<store::Event>& events) const {
  if (previous_wanted_ == 0 || events.size() == 1) return false;

  std::uint64_t bytes = 0;
  for (const store::Event& event : events) bytes += PreviousBytes(keys(), event);
  return bytes > limits_.chunk_bytes;
}

// One load covers many revisions. With a load for each, the queue could not drain faster than one revision per round
// trip to the read pool.
void AppliedWatchHub::LoadPreviousOfQueue() {
  queue_reader_.previous.reset();
  std::size_t events = 0;
  std::uint64_t bytes = 0;
  for (const Applied& applied : queue_) {
    if (WantsTooManyPreviousBytes(applied.events)) break;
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
  if (!reader.history) {
    const Revision small_end = timeline_->EndOfSmallHistory(store::Model::kEtcd, from);
    if (small_end < from) {
      MoveToLargeRevision(from);
    } else {
      ReadHistory(reader, from, std::min(small_end, delivered_));
    }
  }
  if (!reader.history) return;
  const std::vector<Watch*> group = TakeGroup(from);
  std::optional<Revision> large;
  if (std::ranges::any_of(group, &Watch::prev_kv))
    large = LimitPreviousBytes(keys(), limits_.chunk_bytes, &*reader.history);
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
    // A watch with events in this batch must get them first.
    if (watch->next == large && watch->due == 0) {
      Place(watch, Where::kBeforeLargeRevision);
    } else {
      PlaceByPosition(watch);
    }
  }
  if (!ready) return timeline_->Load(reader.previous, BeginLoad(reader));
  reader = {};
}

void AppliedWatchHub::MoveToLargeRevision(Revision large) {
  for (std::size_t moved = 0; moved < limits_.queue_events; ++moved) {
    const auto first = behind_.lower_bound({large, 0});
    if (first == behind_.end() || first->first != large) return;

    Watch* watch = watches_.at(first->second).get();
    TakeOut(watch);
    Place(watch, Where::kBeforeLargeRevision);
  }
}

void AppliedWatchHub::StartLargeRevision() {
  const Revision revision = before_large_.begin()->first;
  large_.emplace(*timeline_, revision, limits_, account_, [this] {
    if (wake_) wake_();
  });

  // A sink that has been too slow for several watches at once gets them one at a time.
  std::vector<Watch*> taken;
  absl::flat_hash_set<const WatchSink*> slow_sinks;  // It is never iterated.
  for (const auto& [next, handle] : before_large_ | std::views::take(limits_.queue_events)) {
    if (next != revision) break;

    Watch* watch = watches_.at(handle).get();
    if (!watch->was_collected_in_vain || slow_sinks.insert(watch->sink).second) taken.push_back(watch);
  }

  for (Watch* watch : taken) {
    TakeOut(watch);
    Place(watch, watch->sink->CanTake() ? Where::kInLargeRevision : Where::kBlocked);
  }
}

// A watch with events that are still due would get the large revision before them, so nothing happens until then.
void AppliedWatchHub::AdvanceLargeRevision() {
  if (!due_.empty()) return;
  if (!large_) StartLargeRevision();

  LargeRevision& large = large_.value();
  for (std::size_t cost = 0; cost < limits_.pump_cost && !large.empty() && !large.is_loading();) {
    std::optional<LargeRevision::Released> released = large.Step();
    if (!released) break;

    cost += limits_.delivery_cost + released->events.size();
    OnReleased(*std::move(released), large.revision());
  }
  if (large.empty()) large_.reset();
}

void AppliedWatchHub::OnReleased(LargeRevision::Released released, Revision revision) {
  using Reason = LargeRevision::Released::Reason;
  Watch* const watch = released.watch;
  watch->where = Where::kNowhere;

  const bool has_message = released.reason == Reason::kTooLarge || !released.events.empty();
  if (has_message && !watch->sink->CanTake()) {
    timeline_->FreeLater(std::make_shared<const std::vector<WatchEvent>>(std::move(released.events)));
    watch->was_collected_in_vain = true;
    Place(watch, Where::kBlocked);
  } else if (released.reason == Reason::kDeferred) {
    Place(watch, revision < keys().compact_revision() ? Where::kBehind : Where::kBeforeLargeRevision);
  } else if (released.reason == Reason::kTooLarge) {
    LogWarn("a watch is cancelled as compacted, because the events of revision " + std::to_string(revision) +
            " do not fit into the memory that its space may use");
    const std::unique_ptr<Watch> gone = Forget(watches_.find(watch->handle));
    gone->sink->OnCompacted(gone->id, revision + 1);
  } else {
    watch->next = revision + 1;
    watch->was_collected_in_vain = false;
    PlaceByPosition(watch);
    events_sent_ += released.events.size();
    if (has_message) watch->sink->OnEvents(watch->id, revision, std::move(released.events));
  }
}

void AppliedWatchHub::ReadHistory(Reader& reader, Revision from, Revision to) {
  if (timeline_->HistoryInMemory(from)) {
    store::HistoryChunk& history = reader.history.emplace(store::HistoryChunk{from, from, {}});
    history.covered = timeline_->History(store::Model::kEtcd, from, to, limits_.pump_events,
                                         [&](const store::Event& event) { history.events.push_back(event); });
    return;
  }
  timeline_->LoadHistory(
      store::Model::kEtcd, from, to, limits_.pump_events, limits_.chunk_bytes,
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
    index.Find(event.kv.key.view(),
               [&](const Watch& watch) { wanted = wanted || (watch.prev_kv && watch.Wants(event)); });
    if (wanted) PreviousOf(keys(), event, reader.previous.get());
  }
  return !reader.previous->missing.empty();
}

void AppliedWatchHub::Gather(WatchIndex& index, const store::Event& event, const Reader& reader) {
  const auto place = static_cast<std::uint32_t>(batch_.size());
  bool wanted = false;
  bool previous_wanted = false;
  index.Find(event.kv.key.view(), [&](Watch& watch) {
    if (!watch.Wants(event)) return;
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
  batch_.push_back({{event.type, event.kv, event.model},
                    previous_wanted ? PreviousOf(keys(), event, reader.previous.get()) : std::nullopt});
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
