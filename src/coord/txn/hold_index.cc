#include "coord/txn/hold_index.h"

#include <algorithm>

namespace quorate::coord::across {

bool Covers(std::string_view key, std::string_view end, std::string_view one) {
  return end.empty() ? one == key : key <= one && (one < end || end == std::string_view("\0", 1));
}

bool Overlap(std::string_view key, std::string_view end, std::string_view other_key, std::string_view other_end) {
  const std::string_view later = std::max(key, other_key);
  return Covers(key, end, later) && Covers(other_key, other_end, later);
}

void HoldIndex::Add(const AttemptId& owner, const Holds& holds) {
  for (const Hold& hold : holds) SetOf(hold).insert({hold.of, hold.key, hold.end, hold.alone, owner});
}

void HoldIndex::Remove(const AttemptId& owner, const Holds& holds) {
  for (const Hold& hold : holds) SetOf(hold).erase(Entry{hold.of, hold.key, hold.end, hold.alone, owner});
}

std::vector<AttemptId> HoldIndex::AtOddsWith(const Holds& wanted) const {
  std::vector<AttemptId> owners;
  for (const Hold& hold : wanted) {
    const auto meets = [&hold](const Entry& held) {
      return held.of == hold.of && Overlap(held.key, held.end, hold.key, hold.end);
    };
    const auto note = [&](const Entry& held) {
      if (!held.alone && !hold.alone) return;
      const auto place = std::ranges::lower_bound(owners, held.owner);
      if (place == owners.end() || *place != held.owner) owners.insert(place, held.owner);
    };
    for (auto it = singles_.lower_bound(Entry{hold.of, hold.key}); it != singles_.end() && meets(*it); ++it) note(*it);
    for (const Entry& held : ranges_) {
      if (meets(held)) note(held);
    }
  }
  return owners;
}

}  // namespace quorate::coord::across
