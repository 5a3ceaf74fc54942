// Intents: the attempts that a space has heard of and not forgotten, and what those hold that are prepared.
//
// Owned by Participant. Thread rule: the owner's thread. A view of rows of kIntent.
// Invariant: an attempt that is forgotten is at or below its node's mark, so that it is never taken for a new one.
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
  bool Load(std::string_view key, std::string_view row);  // false: it is none of these

  void Put(Intent intent);
  void Erase(AttemptId attempt);
  void Forget(AttemptId attempt);

  const Intent* Find(const AttemptId& attempt) const;
  const Intent* FindByTransactionId(const std::string& id) const;
  ParticipantState StateOf(const AttemptId& attempt) const;
  const std::map<AttemptId, StoredIntent>& all() const { return intents_; }
  const IntentLockIndex& lock_index() const { return lock_index_; }
  std::size_t prepared_count() const { return prepared_count_; }
  bool full() const;

 private:
  void Index(const StoredIntent& stored);
  void Unindex(const StoredIntent& stored);

  Tables& tables_;
  std::map<AttemptId, StoredIntent> intents_;
  std::map<ReplicaId, AttemptId> forgotten_watermarks_;
  IntentLockIndex lock_index_;
  std::size_t prepared_count_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate::coord::cross_space
