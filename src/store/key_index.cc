#include "store/key_index.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <limits>
#include <span>
#include <tuple>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/strings/string_view.h"
#include "base/bug.h"
#include "base/check.h"

namespace quorate::store {
namespace {

constexpr std::uint64_t kAllocationBytes = 16;  // of the allocator, about, for each object
constexpr std::uint64_t kOrderedBytes = 12;     // a pointer in a tree whose nodes are three quarters full

constexpr std::size_t kUnshardedKeysMax = 28'000;  // A table of 32,767 slots holds a few more.
constexpr int kShardBits = 6;

struct SortEntry {
  std::uint64_t digit = 0;  // Eight bytes of the key, padded with zeros. They compare like the bytes.
  KeyHistory* history = nullptr;
};

// Sorts keys that are equal before `offset`. Comparing the keys themselves would miss the CPU cache each time, so this
// sorts by copies of their next eight bytes, and then each group in which those are equal.
void SortKeys(std::span<SortEntry> entries, std::size_t offset) {
  constexpr std::size_t kEntriesMin = 8;
  constexpr std::size_t kOffsetMax = 256;  // Bounds the depth of the recursion.
  if (entries.size() < kEntriesMin || offset >= kOffsetMax) {
    std::ranges::sort(entries, {}, [](const SortEntry& entry) { return entry.history->key(); });
    return;
  }

  for (SortEntry& entry : entries) {
    const std::string_view key = entry.history->key();
    std::array<char, sizeof entry.digit> bytes{};
    if (offset < key.size()) key.copy(bytes.data(), bytes.size(), offset);
    entry.digit = std::byteswap(std::bit_cast<std::uint64_t>(bytes));
  }
  if (!std::ranges::is_sorted(entries, {}, &SortEntry::digit)) std::ranges::sort(entries, {}, &SortEntry::digit);

  for (auto first = entries.begin(); first != entries.end();) {
    const auto differs = [digit = first->digit](const SortEntry& entry) { return entry.digit != digit; };
    const auto end = std::find_if(first, entries.end(), differs);
    if (end - first > 1) SortKeys({first, end}, offset + sizeof first->digit);
    first = end;
  }
}

}  // namespace

void Points::Append(const Point& point) {
  const std::size_t count = size();
  if (block_ == nullptr || std::has_single_bit(count + 1)) Move(0, count);  // full
  block_[count + 1] = point;
  block_[0].revision = static_cast<Revision>(count + 1);
}

void Points::ForgetFirst(std::size_t count) {
  if (count == size()) return block_.reset();
  if (count > 0) Move(count, size() - count);
}

void Points::Move(std::size_t first, std::size_t count) {
  auto block = std::make_unique<Point[]>(std::bit_ceil(count + 2));
  std::copy_n(begin() + first, count, block.get() + 1);
  block[0].revision = static_cast<Revision>(count);
  block_ = std::move(block);
}

std::unique_ptr<KeyHistory> KeyHistory::Make(std::string_view key) {
  std::unique_ptr<KeyHistory> history(new (key.size()) KeyHistory());
  history->key_size_ = static_cast<std::uint32_t>(key.size());
  if (!key.empty()) std::memcpy(static_cast<void*>(history.get() + 1), key.data(), key.size());
  return history;
}

void KeyHistory::Append(Point point, const NewestMeta& meta) {
  CHECK(newest_.key() < point.key()) << "record at " << point.key().revision << " appended after "
                                     << newest_.key().revision;
  if (newest_.revision != 0) older_.Append(newest_);
  newest_ = point;
  meta_ = meta;
}

const Point* KeyHistory::At(Revision at) const {
  if (newest_.revision <= at) return &newest_;
  const Point* after = std::upper_bound(older_.begin(), older_.end(), at, [](Revision revision, const Point& point) {
    return revision < point.revision;
  });
  return after == older_.begin() ? nullptr : after - 1;
}

bool KeyHistory::Contains(RecordKey key) const {
  const Point* point = At(key.revision);
  // Of one transaction that wrote the key several times, all points have one revision.
  if (point == nullptr) return false;
  if (point->key() == key) return true;
  return std::any_of(older_.begin(), older_.end(), [&](const Point& older) { return older.key() == key; });
}

bool KeyHistory::Keeps(RecordKey key, Revision at) const {
  if (key.revision > at) return true;
  const Point* point = At(at);
  return point != nullptr && point->key() == key && (point->tombstone == 0 || point->revision == at);
}

bool KeyHistory::Compact(Revision at, std::vector<Point>* dropped) {
  const auto kept = [at](const Point& point) {
    if (point.tombstone != 0) return point.revision == at && !QUORATE_BUG(mvcc_compaction_drops_tombstone_at_revision);
    return !(point.revision == at && QUORATE_BUG(mvcc_compaction_removes_live_revision));
  };
  if (newest_.revision <= at) {
    dropped->insert(dropped->end(), older_.begin(), older_.end());
    older_.ForgetFirst(older_.size());
    if (kept(newest_)) return false;
    dropped->push_back(newest_);
    return true;
  }
  const Point* first_kept =
      std::upper_bound(older_.begin(), older_.end(), at,
                       [](Revision revision, const Point& point) { return revision < point.revision; });
  if (first_kept != older_.begin() && kept(*(first_kept - 1))) --first_kept;
  dropped->insert(dropped->end(), older_.begin(), first_kept);
  older_.ForgetFirst(static_cast<std::size_t>(first_kept - older_.begin()));
  return false;
}

std::size_t KeyIndex::Hash::operator()(std::string_view key) const {
  return absl::Hash<absl::string_view>{}(absl::string_view(key.data(), key.size()));
}

KeyIndex::~KeyIndex() {
  for (KeyHistory* history : ordered_) delete history;
  for (KeyHistory* history : unordered_) delete history;
}

// The tables use the lower bits of the hash.
std::size_t KeyIndex::ShardOf(const HashedKey& key) const {
  return (key.hash >> (std::numeric_limits<std::size_t>::digits - kShardBits)) & (by_key_.size() - 1);
}

void KeyIndex::SplitIntoShards() {
  const std::vector<HashTable> whole = std::exchange(by_key_, std::vector<HashTable>(std::size_t{1} << kShardBits));
  for (KeyHistory* history : whole.front()) by_key_[ShardOf(Hashed(history->key()))].insert(history);
}

KeyHistory* KeyIndex::Find(std::string_view key) const {
  const HashedKey hashed = Hashed(key);
  const HashTable& table = by_key_[ShardOf(hashed)];
  const auto found = table.find(hashed);
  return found == table.end() ? nullptr : *found;
}

bool KeyIndex::Equal::operator()(const KeyHistory* history, const PrefetchProbe& probe) const {
  constexpr std::size_t kCacheLineBytes = 64;
  const std::size_t bytes = sizeof(KeyHistory) + std::min(probe.wanted.key.size(), kCacheLineBytes);
  const auto* const start = reinterpret_cast<const char*>(history);
  __builtin_prefetch(start);
  __builtin_prefetch(start + kCacheLineBytes);
  __builtin_prefetch(start + bytes - 1);
  return false;
}

std::array<KeyHistory*, KeyIndex::kFindBatchKeys> KeyIndex::FindAll(std::span<const std::string_view> keys) const {
  CHECK(keys.size() <= kFindBatchKeys);
  std::array<HashedKey, kFindBatchKeys> hashed;
  std::array<const HashTable*, kFindBatchKeys> tables{};
  for (std::size_t i = 0; i < keys.size(); ++i) {
    hashed[i] = Hashed(keys[i]);
    tables[i] = &by_key_[ShardOf(hashed[i])];
    tables[i]->prefetch(hashed[i]);
  }
  for (std::size_t i = 0; i < keys.size(); ++i) std::ignore = tables[i]->find(PrefetchProbe{hashed[i]});

  std::array<KeyHistory*, kFindBatchKeys> histories{};
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const auto found = tables[i]->find(hashed[i]);
    if (found == tables[i]->end()) continue;
    histories[i] = *found;
    histories[i]->ExpectCount();
  }
  for (const KeyHistory* history : histories) {
    if (history != nullptr) history->ExpectAppend();
  }
  return histories;
}

void KeyIndex::Insert(std::unique_ptr<KeyHistory> history) {
  CHECK(history->newest().revision != 0);
  if (++size_ > kUnshardedKeysMax && by_key_.size() == 1) SplitIntoShards();
  const bool fresh = by_key_[ShardOf(Hashed(history->key()))].insert(history.get()).second;
  CHECK(fresh) << "a key of " << history->key().size() << " bytes is indexed twice";
  key_bytes_ += history->key().size();
  // The table doubles when it is seven eighths full, and never shrinks.
  if (size() > hash_slots_ - hash_slots_ / 8) hash_slots_ = 2 * hash_slots_ + 1;
  if (is_loading_) {
    unordered_.push_back(history.release());
  } else {
    ordered_.insert(ordered_.end(), history.release());  // right where keys come in order, harmless where not
  }
}

void KeyIndex::EndLoad() {
  std::vector<SortEntry> entries;
  entries.reserve(unordered_.size());
  for (KeyHistory* history : std::exchange(unordered_, {})) entries.push_back({0, history});
  SortKeys(entries, 0);

  for (const SortEntry& entry : entries) ordered_.insert(ordered_.end(), entry.history);
  is_loading_ = false;
}

void KeyIndex::Erase(KeyHistory* history) {
  ordered_.erase(ordered_.find(history->key()));
  const HashedKey hashed = Hashed(history->key());
  HashTable& table = by_key_[ShardOf(hashed)];
  table.erase(table.find(hashed));
  --size_;
  key_bytes_ -= history->key().size();
  delete history;
}

std::uint64_t KeyIndex::memory_bytes() const {
  return key_bytes_ + size() * (sizeof(KeyHistory) + kAllocationBytes + kOrderedBytes) +
         hash_slots_ * (sizeof(KeyHistory*) + 1) + static_cast<std::uint64_t>(older_points_) * sizeof(Point);
}

}  // namespace quorate::store
