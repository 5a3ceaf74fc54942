#include "coord/lock/incidents.h"

#include <utility>

namespace quorate::coord {

Incidents::Incidents(Tables& tables, const LockLimits& limits) : limit_(limits.incidents), rows_(tables) {
  rows_.Load([this](std::string_view key, LockIncident incident) {
    const auto number = static_cast<std::int64_t>(Reader(key).GetOrdered64());
    by_kind_[incident.kind].push_back(static_cast<std::uint64_t>(number));
    return number > 0 && incidents_.emplace(number, std::move(incident)).second;
  });
}

void Incidents::Record(LockIncident::Kind kind, std::string_view lock, std::string description,
                       const Envelope& envelope, const Force& force) {
  const std::uint64_t number = incidents_.empty() ? 1 : incidents_.rbegin()->first + 1;
  incidents_[number] = {kind,      std::string(lock),  std::move(description), force.who,
                        force.why, envelope.principal, envelope.wall_time_ns};
  rows_.Put(OrderedNumber(number), nullptr, incidents_[number]);
  std::deque<std::uint64_t>& same_kind = by_kind_[kind];
  for (same_kind.push_back(number); same_kind.size() > limit_; same_kind.pop_front()) {
    rows_.Erase(OrderedNumber(same_kind.front()), incidents_.extract(same_kind.front()).mapped());
  }
}

}  // namespace quorate::coord
