// BoundedReads writes to two spaces, and reads them on random members with a bound on staleness. It compares each read
// with true time, which no member's clock shows: the read must have every write that was acknowledged earlier than the
// bound before the member received the read (`staleness`). Not thread-safe.
#pragma once

#include <cstdint>
#include <map>

#include "sim/core/random.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class BoundedReads {
 public:
  BoundedReads(std::uint64_t seed, Cluster& cluster)
      : cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "bounded reads")) {}

  void Start() { Step(); }
  void Stop() { stopped_ = true; }

 private:
  void Step();
  void Write(Member& member, GroupId group);
  void Read(Member& member, GroupId group, std::uint64_t bound_ns);

  Cluster& cluster_;
  SeededRandom random_;
  // For each space, the highest revision that had been acknowledged at each true time.
  std::map<GroupId, std::map<std::uint64_t, Revision>> acknowledged_;
  bool stopped_ = false;
};

}  // namespace quorate::sim
