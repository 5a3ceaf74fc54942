// Incidents: the record of what happened to locks and guarded keys without a token. The last few of each kind are kept,
// so that keys which expire all day do not push out what an operator has done.
//
// Owned by State. Thread rule: the owner's thread. A view of rows of kLock.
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

  // User and time are those of `command`.
  void Record(LockIncident::Kind kind, std::string_view lock, std::string description, const Envelope& envelope,
              const Force& force = {});
  const std::map<std::uint64_t, LockIncident>& all() const { return incidents_; }  // the oldest first

 private:
  const std::size_t limit_;
  LockRows<LockRow::kIncident, LockIncident> rows_;
  std::map<std::uint64_t, LockIncident> incidents_;
  std::map<LockIncident::Kind, std::deque<std::uint64_t>> by_kind_;
};

}  // namespace quorate::coord
