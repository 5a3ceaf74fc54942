// Claims: who has been turned away, and is to have its turn. Without them a node that sends the next Prepare right
// behind each Finish would keep a key for ever. A claim keeps younger Prepares off its keys, and nothing else. A
// backup's gate is a claim on everything.
//
// Owned by Participant. Thread rule: the owner's thread. A view of rows of kIntent. Every claim lapses by cluster time,
// so nobody has to come back for it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "coord/txn/intent_lock_index.h"

namespace quorate::coord {
class Tables;
}

namespace quorate::coord::cross_space {

class Reservations {
 public:
  explicit Reservations(Tables& tables) : tables_(tables) {}
  bool Load(std::string_view key, std::string_view row);  // false: it is none of these

  // Who has one keeps its place. One that is too large, or one too many, is not taken.
  void Reserve(const std::string& name, IntentLocks locks, std::uint64_t now_ns);
  bool Drop(const std::string& name);
  void DropExpired(std::uint64_t now_ns);
  Status CloseGate(std::uint64_t gate, std::uint64_t now_ns, std::uint64_t duration_ms);
  bool OpenGate(std::uint64_t gate);

  // Claims are told by an AttemptId without a node.
  std::optional<AttemptId> ClosedGate() const;
  std::optional<AttemptId> FindEarlierConflict(const std::string& name, const IntentLocks& requested,
                                               std::uint64_t now_ns) const;  // the last
  bool Has(const AttemptId& reservation) const { return start_by_serial_.contains(reservation.number); }
  bool empty() const { return by_name_.empty(); }

 private:
  void Put(const std::string& name, Reservation reservation);
  void AddToIndex(const std::string& name, Reservation reservation);
  std::uint64_t NextSerial(std::uint64_t now_ns) const;

  Tables& tables_;
  std::map<std::string, Reservation> by_name_;
  std::map<std::uint64_t, std::uint64_t> start_by_serial_;  // from_ns, by serial
  IntentLockIndex lock_index_;
};

}  // namespace quorate::coord::cross_space
