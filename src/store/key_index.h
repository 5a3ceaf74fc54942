// KeyIndex: from every key that has a record to where its records lie and what can be told without reading them: by key
// for one, in order for ranges.
//
// One for each model, owned by Timeline. Thread rule: the owner's thread. A rebuilt view: everything in it comes from
// the kKv table.
//
// Memory: a key costs its KeyHistory (64 bytes and the key's own), and its places in the two structures (about 30); an
// older record 20 bytes. docs/reference/performance.md has the measured numbers.
//
// Invariants, per key: the points rise in (revision, sub); none is missing between the oldest and the newest; there is
// at least one. Above the engine's rows only background compaction makes a difference: it takes points away first.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <type_traits>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_set.h"
#include "base/ids.h"
#include "store/keyspace.h"
#include "store/record.h"

namespace quorate::store {

// One record's place and what can be told without reading it. It is packed, because there are so many: copy `revision`
// rather than binding a reference to it.
struct [[gnu::packed]] alignas(4) Point {
  Revision revision = 0;
  std::uint32_t tombstone : 1 = 0;
  std::uint32_t sub : 31 = 0;
  std::uint32_t record_size : 31 = 0;  // of the record in one piece, without its table key
  std::uint32_t apart : 1 = 0;         // The value has a row of kValue.
  std::uint32_t row_crc = 0;           // Of its row of kKv. Compaction takes the row's hash from this.

  RecordKey key() const { return {revision, sub}; }
};
static_assert(sizeof(Point) == 20);

// Points in ascending order; 8 bytes while there are none. They lie behind their count, which takes the place of one.
class Points {
 public:
  const Point* begin() const { return block_ == nullptr ? nullptr : block_.get() + 1; }
  const Point* end() const { return begin() + size(); }
  std::size_t size() const { return block_ == nullptr ? 0 : static_cast<std::size_t>(block_[0].revision); }
  void ExpectSize() const { __builtin_prefetch(block_.get(), 1); }
  void Append(const Point& point);
  void ForgetFirst(std::size_t count);

 private:
  void Move(std::size_t first, std::size_t count);  // to a block of the next power of two, with room for one more

  std::unique_ptr<Point[]> block_;
};

class KeyHistory {
 public:
  static std::unique_ptr<KeyHistory> Make(std::string_view key);
  KeyHistory(const KeyHistory&) = delete;
  KeyHistory& operator=(const KeyHistory&) = delete;
  static void operator delete(void* memory) { ::operator delete(memory); }

  void Append(Point point, const NewestMeta& meta);  // REQUIRES `point` to be after the newest
  std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_size_}; }
  const Point& newest() const { return newest_; }
  const NewestMeta& meta() const { return meta_; }
  bool alive() const { return newest_.tombstone == 0; }
  // The newest point at or below revision `at`; null if there is none. Tombstones are points like any other.
  const Point* At(Revision at) const;
  bool Contains(RecordKey key) const;
  // Whether compaction at `at` keeps the record, which may no longer be in here.
  bool Keeps(RecordKey key, Revision at) const;
  // Forgets what compaction at `at` does not keep and appends it to `dropped`. True if nothing is left; the key then is
  // to be erased.
  bool Compact(Revision at, std::vector<Point>* dropped);
  // Append will be called soon: the count of the older points, and where it writes, are seldom in the cache.
  void ExpectCount() const { older_.ExpectSize(); }
  void ExpectAppend() const { __builtin_prefetch(older_.end(), 1); }
  std::size_t older_count() const { return older_.size(); }
  const Points& older() const { return older_; }

  std::uint32_t slot = 0;  // of the newest record in the ValueCache; 0 = not there

 private:
  std::uint32_t key_size_ = 0;  // the key's bytes follow the object

  KeyHistory() = default;
  static void* operator new(std::size_t size, std::size_t key_size) { return ::operator new(size + key_size); }

  Point newest_;  // revision 0: empty
  NewestMeta meta_;
  Points older_;
};
static_assert(sizeof(KeyHistory) == 64);

class KeyIndex {
 public:
  KeyIndex() = default;
  KeyIndex(const KeyIndex&) = delete;
  KeyIndex& operator=(const KeyIndex&) = delete;
  ~KeyIndex();

  KeyHistory* Find(std::string_view key) const;
  // Finds up to kFindBatchKeys keys, and prepares for an Append to each. In a large index, one look-up misses the CPU
  // cache three times in a row. Taking each step for all keys lets the misses overlap.
  static constexpr std::size_t kFindBatchKeys = 32;
  std::array<KeyHistory*, kFindBatchKeys> FindAll(std::span<const std::string_view> keys) const;
  // REQUIRES the key to be absent, and `history` to have a point.
  void Insert(std::unique_ptr<KeyHistory> history);
  // While a timeline opens, Insert leaves the keys unordered, and ForEach does not see them. One sort at the end is
  // much cheaper than inserting them into the tree in random order.
  void BeginLoad() { is_loading_ = true; }
  void EndLoad();
  bool is_loading() const { return is_loading_; }
  void Erase(KeyHistory* history);
  std::size_t size() const { return size_; }
  // What all of it takes: counted for the objects, estimated for the two structures.
  std::uint64_t memory_bytes() const;
  // A history's points became more or fewer by `change`.
  void CountOlder(std::int64_t change) { older_points_ += change; }

  // Calls visit(history) for every key in [key, end), ascending, while it says true; `end` as in Keyspace::Range.
  template <class Visit>
  void ForEach(std::string_view key, std::string_view end, Visit&& visit) const {
    if (end.empty()) {
      if (const KeyHistory* history = Find(key)) (void)visit(*history);
      return;
    }
    const bool open = end == std::string_view("\0", 1);
    if (!open && end <= key) return;
    const auto last = open ? ordered_.end() : ordered_.lower_bound(end);
    for (auto it = ordered_.lower_bound(key); it != last; ++it) {
      if constexpr (std::is_void_v<decltype(visit(static_cast<const KeyHistory&>(**it)))>) {
        visit(static_cast<const KeyHistory&>(**it));
      } else if (!visit(static_cast<const KeyHistory&>(**it))) {
        return;
      }
    }
  }

  // Like ForEach, in descending order. REQUIRES that `end` is not empty.
  template <class Visit>
  void ForEachDescending(std::string_view key, std::string_view end, Visit&& visit) const {
    const bool is_open = end == std::string_view("\0", 1);
    if (!is_open && end <= key) return;

    const auto first = ordered_.lower_bound(key);
    for (auto it = is_open ? ordered_.end() : ordered_.lower_bound(end); it != first;) {
      --it;
      if (!visit(static_cast<const KeyHistory&>(**it))) return;
    }
  }

 private:
  struct HashedKey {
    std::string_view key;
    std::size_t hash = 0;
  };
  // Equals no key. Looking it up only prefetches the histories that a look-up of the key would compare.
  struct PrefetchProbe {
    const HashedKey& wanted;
  };

  static std::string_view KeyOf(std::string_view key) { return key; }
  static std::string_view KeyOf(const HashedKey& hashed) { return hashed.key; }
  static std::string_view KeyOf(const KeyHistory* history) { return history->key(); }
  // Equality, order and hash are those of the keys, never of the pointers. The hash is seeded by the process, which no
  // one can see: nothing walks by_key_.
  struct Equal {
    using is_transparent = void;
    bool operator()(const KeyHistory* history, const auto& other) const { return history->key() == KeyOf(other); }
    bool operator()(const KeyHistory* history, const PrefetchProbe& probe) const;
  };
  struct Less {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const { return KeyOf(a) < KeyOf(b); }
  };
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view key) const;
    std::size_t operator()(const KeyHistory* history) const { return (*this)(history->key()); }
    std::size_t operator()(const HashedKey& hashed) const { return hashed.hash; }
    std::size_t operator()(const PrefetchProbe& probe) const { return probe.wanted.hash; }
  };

  using HashTable = absl::flat_hash_set<KeyHistory*, Hash, Equal>;

  static HashedKey Hashed(std::string_view key) { return {key, Hash{}(key)}; }
  std::size_t ShardOf(const HashedKey& key) const;
  void SplitIntoShards();

  // A hash table grows in one step, so a large index has several. Their number is a power of two.
  std::vector<HashTable> by_key_ = std::vector<HashTable>(1);
  std::size_t size_ = 0;
  absl::btree_set<KeyHistory*, Less> ordered_;  // owns
  std::vector<KeyHistory*> unordered_;          // Owns the keys until EndLoad.
  bool is_loading_ = false;
  std::uint64_t key_bytes_ = 0;
  // An estimate of by_key_'s capacity. The real one depends on the hash's seed, so it differs between equal runs.
  std::uint64_t hash_slots_ = 0;
  std::int64_t older_points_ = 0;
};

}  // namespace quorate::store
