// KeyValue and Event: what the multi-version keyspace holds and what its changes look like. Plain values, no thread
// rule.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "store/model.h"

namespace quorate::store {

struct KeyValue {
  Bytes key;
  Bytes value;
  Revision create_revision = 0;
  Revision mod_revision = 0;
  std::int64_t version = 0;  // writes since creation; 0 only in a deletion's record
  std::int64_t lease = 0;
  Bytes own = {};                        // what the key's model keeps with it (store/model.h); etcd's has none
  std::uint32_t unread_value_bytes = 0;  // The size of a value that RangeOptions::sizes_only has left out.
  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};

struct Event {
  enum class Type : std::uint8_t { kPut = 0, kDelete = 1 };
  Type type = Type::kPut;
  KeyValue kv;  // of a deletion: key, mod_revision and the model's own only
  Model model = Model::kEtcd;
  // The encoded record that this event replaced, if that record was cached. The cache holds only newest records, so a
  // watch that wants the previous value would otherwise read it from disk. Always empty in events read from history.
  Bytes replaced = {};
};

struct KeyVersion {
  Revision revision = 0;
  Revision read_at = 0;  // A revision at which the value can be read, or zero if this version is a deletion.
};

}  // namespace quorate::store
