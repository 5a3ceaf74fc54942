// Intents stores one Intent for each transaction attempt that this space knows and has not forgotten. It also indexes
// the intent locks of the prepared attempts. The class is an in-memory view of rows in Table::kIntent, and runs on the
// space's strand.
//
// A delayed PreparePart must not revive a forgotten attempt. Intents therefore keeps, for each coordinator node, the
// highest forgotten AttemptId as a watermark. An attempt at or below the watermark that has no Intent counts as
// forgotten.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "coord/txn/intent_lock_index.h"

namespace quorate::coord {
class Tables;
}

namespace quorate::coord::cross_space {

class Intents {
 public:
  struct StoredIntent : Intent {
    Bytes row;
  };

  explicit Intents(Tables& tables) : tables_(tables) {}
  bool Load(std::string_view key, std::string_view row);  // Returns false if the row is no valid intent or watermark.

  void Put(Intent intent);
  void Erase(AttemptId attempt);   // Removes the intent without raising the watermark.
  void Forget(AttemptId attempt);  // Removes the intent and raises the watermark.

  const Intent* Find(const AttemptId& attempt) const;
  // Returns the prepared intent that locks the transaction id `id`, or null.
  const Intent* FindByTransactionId(const std::string& id) const;
  ParticipantState StateOf(const AttemptId& attempt) const;
  const std::map<AttemptId, StoredIntent>& all() const { return intents_; }
  const IntentLockIndex& lock_index() const { return lock_index_; }
  std::size_t prepared_count() const { return prepared_count_; }
  bool full() const;  // True if the number of prepared intents or the size of all intents has reached its limit.

 private:
  void Index(const StoredIntent& stored);
  void Unindex(const StoredIntent& stored);

  Tables& tables_;
  std::map<AttemptId, StoredIntent> intents_;
  std::map<NodeId, AttemptId> forgotten_watermarks_;
  IntentLockIndex lock_index_;
  std::size_t prepared_count_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate::coord::cross_space
