// FakeGroup is a replica::Group for tests. The test sets its leadership and its peers' progress, and completes its read
// barriers. Not thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "replica/idle_group_testing.h"

namespace quorate::members {

using replica::Fate;

class FakeGroup final : public replica::IdleGroup {
 public:
  void SetLeader(std::uint64_t leader, std::uint64_t ballot) {
    current_status.leadership.leader = leader == 0 ? std::nullopt : std::optional(ReplicaId(leader));
    current_status.leadership.ballot.number = ballot;
  }
  void CompleteBarriers(Fate fate) {
    for (const auto& done : std::exchange(barriers, {})) done(fate);
  }
  void ReadBarrier(std::uint64_t, std::function<void(Fate)> done) override { barriers.push_back(std::move(done)); }

  std::vector<std::function<void(Fate)>> barriers;
};

}  // namespace quorate::members
