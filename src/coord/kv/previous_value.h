// These functions find the value that an event has replaced, for watches with prev_kv. Call them on the space's strand.

#pragma once

#include <cstdint>
#include <optional>

#include "store/keyspace.h"
#include "store/record.h"

namespace quorate::coord {

// Returns the size of that value's record. It reads only the index.
inline std::uint64_t PreviousBytes(const store::Keyspace& keys, const store::Event& event) {
  if (!event.replaced.empty()) return event.replaced.size();
  return keys.SizeOf(event.kv.key.view(), {}, event.kv.mod_revision - 1);
}

// Returns nullopt if there was no value, if it is compacted, or if it must first be loaded into `reads`.
inline std::optional<store::KeyValue> PreviousOf(const store::Keyspace& keys, const store::Event& event,
                                                 store::ReadSet* reads) {
  const Revision before = event.kv.mod_revision - 1;
  if (before < keys.compact_revision()) return std::nullopt;

  if (!event.replaced.empty()) {
    store::KeyValue replaced = store::MustDecodePut(event.replaced);
    if (replaced.mod_revision <= before) return replaced;  // Otherwise the transaction wrote the key twice.
  }
  return keys.Get(event.kv.key.view(), before, reads);
}

}  // namespace quorate::coord
