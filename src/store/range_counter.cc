#include "store/range_counter.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"

namespace quorate::store {
namespace {

constexpr std::string_view kUnboundedEnd("\0", 1);

// "\0" cannot be a boundary, because as the end of a range it means "no end".
constexpr std::size_t kSegmentKeysMin = 4;

bool IsBeforeEnd(std::string_view key, std::string_view end) {
  return end == kUnboundedEnd || key < end;
}

}  // namespace

RangeCounter::RangeCounter(const KeyIndex& index, std::size_t segment_keys_max)
    : index_(index), segment_keys_max_(segment_keys_max) {
  CHECK(segment_keys_max >= kSegmentKeysMin);
  segments_.emplace("", Segment{});
}

std::optional<std::int64_t> RangeCounter::Segment::KnownCount(Revision at) const {
  if (at == 0 || at >= changed) return live;
  const auto* const cached = std::ranges::find(cache, at, &CachedCount::at);
  return cached == cache.end() ? std::nullopt : std::optional(cached->live);
}

// A key's last record need not have changed the count. A `changed` that is too high only makes some counts slower.
void RangeCounter::CountLoadedKeys() {
  Segment* segment = &segments_.begin()->second;
  index_.ForEach("", kUnboundedEnd, [&](const KeyHistory& history) {
    if (segment->keys == segment_keys_max_ * 3 / 4) {
      segment = &segments_.emplace_hint(segments_.end(), history.key(), Segment{})->second;
    }
    ++segment->keys;
    if (history.alive()) ++segment->live;
    segment->changed = std::max(segment->changed, history.newest().key().revision);
  });
}

void RangeCounter::AddKey(const KeyHistory& history) {
  const auto found = SegmentOf(history.key());
  Segment& segment = found->second;
  if (history.alive()) {
    ++segment.live;
    segment.changed = std::max(segment.changed, history.newest().key().revision);
  }
  if (++segment.keys > segment_keys_max_) Split(found);
}

void RangeCounter::ToggleKey(const KeyHistory& history) {
  Segment& segment = SegmentOf(history.key())->second;
  segment.live += history.alive() ? 1 : -1;
  segment.changed = std::max(segment.changed, history.newest().key().revision);
}

void RangeCounter::RemoveKey(std::string_view key) {
  const auto found = SegmentOf(key);
  Segment& segment = found->second;
  --segment.keys;
  if (found == segments_.begin()) return;
  Segment& previous = std::prev(found)->second;
  if (segment.keys > 0 && previous.keys + segment.keys > segment_keys_max_ / 2) return;
  previous = {previous.keys + segment.keys, previous.live + segment.live, std::max(previous.changed, segment.changed)};
  segments_.erase(found);
}

void RangeCounter::Split(Segments::iterator segment) {
  const Segment whole = segment->second;
  Segment left{.changed = whole.changed};
  std::string_view boundary;
  index_.ForEach(segment->first, kUnboundedEnd, [&](const KeyHistory& history) {
    boundary = history.key();
    if (left.keys == whole.keys / 2) return false;
    ++left.keys;
    left.live += history.alive() ? 1 : 0;
    return true;
  });
  segment->second = left;
  segments_.emplace(std::string(boundary), Segment{whole.keys - left.keys, whole.live - left.live, whole.changed});
}

std::int64_t RangeCounter::CountByVisiting(std::string_view key, std::string_view end, Revision at) const {
  std::int64_t live = 0;
  index_.ForEach(key, end, [&](const KeyHistory& history) {
    const Point* point = at == 0 ? &history.newest() : history.At(at);
    if (point != nullptr && point->tombstone == 0) ++live;
  });
  return live;
}

std::int64_t RangeCounter::Count(std::string_view key, std::string_view end, Revision at) const {
  // The segments from `it` up to, but not including, `last` lie completely inside the range.
  auto it = segments_.lower_bound(key);
  const auto last = std::prev(end == kUnboundedEnd ? segments_.end() : segments_.upper_bound(end));
  if (it == segments_.end() || it->first >= last->first) return CountByVisiting(key, end, at);
  std::int64_t live = CountByVisiting(last->first, end, at);
  if (key != it->first) live += CountByVisiting(key, it->first, at);
  for (; it != last; ++it) {
    const Segment& segment = it->second;
    std::optional<std::int64_t> known = segment.KnownCount(at);
    if (!known) {
      known = CountByVisiting(it->first, std::next(it)->first, at);
      std::shift_right(segment.cache.begin(), segment.cache.end(), 1);
      segment.cache.front() = {at, *known};
    }
    live += *known;
  }
  return live;
}

std::size_t RangeCounter::CountEntries(std::string_view key, std::string_view end) const {
  std::size_t entries = 0;
  const auto count = [&entries](const KeyHistory&) { ++entries; };
  auto it = segments_.lower_bound(key);
  const auto last = std::prev(end == kUnboundedEnd ? segments_.end() : segments_.upper_bound(end));
  if (it == segments_.end() || it->first >= last->first) {
    index_.ForEach(key, end, count);
    return entries;
  }

  if (key != it->first) index_.ForEach(key, it->first, count);
  index_.ForEach(last->first, end, count);
  for (; it != last; ++it) entries += it->second.keys;
  return entries;
}

std::string RangeCounter::FindChunkEnd(std::string_view key, std::string_view end, Revision at,
                                       std::size_t work_max) const {
  std::size_t work = 0;
  for (auto it = segments_.upper_bound(key); it != segments_.end() && IsBeforeEnd(it->first, end); ++it) {
    if (work >= work_max) return it->first;
    work += it->second.KnownCount(at) ? 1 : it->second.keys;
  }
  return {};
}

}  // namespace quorate::store
