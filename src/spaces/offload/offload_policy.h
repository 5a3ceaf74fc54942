// Pure functions that decide which thread each busy space should run on. SpaceScheduler carries out the decisions.
//
// A worker thread does all the work of an offloaded space, including its client I/O. That suits a space with a small
// share of the node's load. A dominant space is faster on the main thread, where all worker threads handle its clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "spaces/replicas/offload_options.h"

namespace quorate::spaces {

struct OffloadCounts {
  std::vector<std::size_t> spaces_per_reactor;  // Spaces that are currently offloaded to each worker thread.
  std::uint64_t offloads = 0;                   // Total since startup.
};

struct SpaceAssignment {
  std::uint64_t load = 0;          // Requests per second.
  std::size_t reactor = 0;         // 0 is the main thread; worker threads count from 1.
  std::size_t client_reactor = 0;  // The thread of a recent client, whose connection may be unable to move.
};

// Sets `reactor` in each assignment. A space that qualifies and already has a worker thread keeps it. `other_load` is
// the main thread's load apart from these spaces, and `reactors` is the number of worker threads.
void AssignReactors(const std::vector<SpaceAssignment*>& assignments, std::uint64_t other_load, std::size_t reactors,
                    const OffloadOptions& options);
// Moves at most one space from the busiest worker thread to the least busy one. Does nothing if their loads are close.
void RebalanceReactors(const std::vector<SpaceAssignment*>& assignments, std::size_t reactors,
                       const OffloadOptions& options);

}  // namespace quorate::spaces
