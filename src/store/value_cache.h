// ValueCache: the newest records of hot keys, bounded by bytes, replaced by CLOCK: a record that was read since the
// hand last came by stays.
//
// Owned by Timeline, for all its keyspaces. Thread rule: the owner's thread. A key's history names its slot, so a hit
// costs no lookup.
//
// Invariants: a history's slot holds its newest record, which names its key, and its model's index has it; bytes() <=
// capacity after every call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "store/key_index.h"
#include "store/model.h"

namespace quorate::store {

class ValueCache {
 public:
  ValueCache(const ByModel<KeyIndex>& indexes, std::uint64_t capacity_bytes)
      : indexes_(indexes), capacity_bytes_(capacity_bytes), slots_(1), hot_(1) {}

  // The newest record of `history`, or nothing.
  std::optional<Bytes> Find(const KeyHistory& history) {
    if (history.slot == 0) return std::nullopt;
    hot_[history.slot] = true;
    return slots_[history.slot].Unpacked();
  }
  void Put(KeyHistory* history, Bytes record);
  bool HasRoomFor(const Bytes& record) const { return bytes_ + record.size() + kOverheadBytes <= capacity_bytes_; }
  // Unless it is inlined, g++ drops a function that only fetches ahead.
  [[gnu::always_inline]] void ExpectPut(const KeyHistory& history) const { slots_[history.slot].ExpectRelease(); }
  void Remove(KeyHistory* history);
  void set_capacity_bytes(std::uint64_t bytes);
  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t capacity_bytes() const { return capacity_bytes_; }

 private:
  static constexpr std::uint64_t kOverheadBytes = sizeof(PackedBytes) + 20;  // with the record's block on the heap

  void MakeRoom();

  const ByModel<KeyIndex>& indexes_;  // find the history of a record that has to go
  std::uint64_t capacity_bytes_;
  std::uint64_t bytes_ = 0;
  std::deque<PackedBytes> slots_;  // empty: free. 0 is nobody's; a deque grows without a second copy, or twice the room
  std::vector<bool> hot_;          // read since the hand last came by
  std::vector<std::uint32_t> free_;
  std::uint32_t hand_ = 0;
};

}  // namespace quorate::store
