// Incidents is the audit log of locks. It records broken locks, deadlocks, removed guards, and guarded keys that
// changed without a token. Each kind of incident has its own limit, so frequent key expiries cannot push out an
// operator's actions.
//
// The class is an in-memory copy of rows in Table::kLock, and runs on the space's strand.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "coord/command.h"
#include "coord/lock/rows.h"

namespace quorate::coord {

class Incidents {
 public:
  Incidents(Tables& tables, const LockLimits& limits);

  // Adds an incident with the user and time of `envelope`. If its kind is over the limit, drops the oldest of that
  // kind.
  void Record(LockIncident::Kind kind, std::string_view lock, std::string description, const Envelope& envelope,
              const Force& force = {});
  const std::map<std::uint64_t, LockIncident>& all() const { return incidents_; }  // Oldest first.

 private:
  const std::size_t limit_;
  LockRows<LockRow::kIncident, LockIncident> rows_;
  std::map<std::uint64_t, LockIncident> incidents_;
  std::map<LockIncident::Kind, std::deque<std::uint64_t>> by_kind_;
};

}  // namespace quorate::coord
