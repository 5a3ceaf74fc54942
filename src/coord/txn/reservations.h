// Reservations keeps requests that were refused because of intent locks from starving. Without it, a coordinator that
// sends its next prepare right behind each finish could keep a key locked forever.
//
// A refused request leaves a reservation on the locks that it needs. After a short delay, the reservation makes the
// space refuse younger prepares that conflict with it. It blocks no other command. A backup's gate is a reservation
// that blocks all prepares. Every reservation expires by cluster time, so its owner need not remove it.
//
// The class is an in-memory view of rows in Table::kIntent, and runs on the space's strand.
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
  bool Load(std::string_view key, std::string_view row);  // Returns false if the row is no valid reservation.

  // Adds or renews the reservation `name`. A renewal keeps its position in the order. The reservation is silently
  // dropped if it is too large or if there are too many.
  void Reserve(const std::string& name, IntentLocks locks, std::uint64_t now_ns);
  bool Drop(const std::string& name);  // Returns false if there is no such reservation.
  void DropExpired(std::uint64_t now_ns);
  // Closes the gate for `duration_ms`, but for one minute at most. Fails if there are too many reservations.
  Status CloseGate(std::uint64_t gate, std::uint64_t now_ns, std::uint64_t duration_ms);
  bool OpenGate(std::uint64_t gate);  // Returns false if the gate was not closed, or has expired.

  // The methods below identify a reservation by an AttemptId that has no node, and the serial as its number.
  std::optional<AttemptId> ClosedGate() const;
  // Returns the youngest reservation that is in effect, conflicts with `requested`, and is older than the reservation
  // `name` if that exists.
  std::optional<AttemptId> FindEarlierConflict(const std::string& name, const IntentLocks& requested,
                                               std::uint64_t now_ns) const;
  bool Has(const AttemptId& reservation) const { return start_by_serial_.contains(reservation.number); }
  bool empty() const { return by_name_.empty(); }

 private:
  void Put(const std::string& name, Reservation reservation);
  void AddToIndex(const std::string& name, Reservation reservation);
  std::uint64_t NextSerial(std::uint64_t now_ns) const;

  Tables& tables_;
  std::map<std::string, Reservation> by_name_;
  std::map<std::uint64_t, std::uint64_t> start_by_serial_;  // Maps a serial to its from_ns.
  IntentLockIndex lock_index_;
};

}  // namespace quorate::coord::cross_space
