#include "coord/lock/incidents.h"

#include <utility>

namespace quorate::coord {

Incidents::Incidents(Tables& tables, const LockLimits& limits) : limit_(limits.incidents), rows_(tables) {
  rows_.Load([this](std::string_view key, LockIncident incident) {
    const auto number = static_cast<std::int64_t>(Reader(key).GetOrdered64());
    by_kind_[incident.kind].push_back(static_cast<std::uint64_t>(number));
    return number > 0 && all_.emplace(number, std::move(incident)).second;
  });
}

void Incidents::Record(LockIncident::Kind kind, std::string_view lock, std::string what, const Envelope& command,
                       const Force& by) {
  const std::uint64_t number = all_.empty() ? 1 : all_.rbegin()->first + 1;
  all_[number] = {kind, std::string(lock), std::move(what), by.who, by.why, command.principal, command.wall_time_ns};
  rows_.Put(OrderedNumber(number), nullptr, all_[number]);
  std::deque<std::uint64_t>& alike = by_kind_[kind];
  for (alike.push_back(number); alike.size() > limit_; alike.pop_front()) {
    rows_.Erase(OrderedNumber(alike.front()), all_.extract(alike.front()).mapped());
  }
}

}  // namespace quorate::coord
