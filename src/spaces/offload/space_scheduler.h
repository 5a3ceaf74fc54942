// SpaceScheduler offloads busy spaces to worker threads, and reclaims them when they are needed on the main thread.
//
// Problem: one thread cannot run many busy spaces. But much of the code that touches a space (reconfiguration, routing,
// backups, cross-space transactions) also uses the space table and other state of the main thread. A fixed thread for
// each space would force all of that code to be thread-safe.
//
// Rule: a space's Replica and SpaceBackend share one worker::Strand, which normally runs on the main thread. At each
// tick the scheduler measures the request rates, and offload_policy.h picks a thread for each busy space. A space is
// offloaded only while it is steady:
//  - its route points to the local replica, which is serving and caught up;
//  - the Reconciler and the IntentResolver have no work in it, and no final snapshot is being saved;
//  - no proposal waits for quota.
//
// On the worker thread the space only proposes, replicates, applies, reads and feeds watches. For anything else, the
// main thread first calls Strand::Reclaim, or Strand::Pin to also keep the space there.
//
// Why it is safe:
//  - A strand runs on one thread at a time and keeps its tasks in order across moves. When Reclaim returns, no task of
//    the space runs elsewhere, and the main thread sees all of the space's writes to memory.
//  - The log and the peer links stay on the main thread. ReplicaLog, ReplicaLinks and SpaceChannel pass batches and
//    messages between the threads in order.
//  - An offloaded space reads the PeerRouter's peer table without a lock. All spaces are reclaimed before a peer's link
//    or reachability changes.
//  - The main thread uses the statistics that the space reports at each tick instead of reading the space's state.
//    Replica::host and SpaceContext::table CHECK that they are called on the right thread.
//
// Failure cases:
//  - If a space stops being steady, its next tick detects that, and the scheduler reclaims the space.
//  - If a worker thread stalls and does not run a space's tick before the next one is due, the scheduler reclaims the
//    space so that the group keeps its leader. Reclaim still waits for tasks of the space itself that are running.
//  - If other code reclaims or pins a space, the space stays on the main thread for OffloadOptions::cooldown_ticks, so
//    that it does not bounce between threads.
//  - Observers on the main thread miss the entries that an offloaded space applies. They get one OnApplied call after
//    the space is back.
//
// Runs on the main thread. The owner must call ReclaimAll before it destroys the scheduler.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "spaces/forwarding/space_backend.h"
#include "spaces/offload/offload_policy.h"

namespace quorate::spaces::forwarding {

class SpaceScheduler {
 public:
  SpaceScheduler(ForwardingContext& context, std::function<SpaceBackend&(GroupId)> open_backend)
      : context_(context), open_backend_(std::move(open_backend)) {}

  void SetWorkers(std::vector<env::Executor*> reactors);  // Reclaims all spaces and replaces the worker threads.
  bool has_workers() const { return !reactors_.empty(); }
  void Track(Replica& replica);  // Starts or continues to measure the replica's load.
  void Tick();
  void ReclaimAll();
  bool idle() const { return states_.empty(); }
  OffloadCounts counts() const;

 private:
  struct RateMeter {
    std::uint64_t Update(std::uint64_t requests);  // Call once per tick. Returns the average rate per second.
    std::uint64_t last_count = 0, sum = 0;
  };
  struct SpaceState {
    SpaceAssignment assignment = {};
    RateMeter rate;
    bool recently_active = true;
    SpaceBackend* space = nullptr;  // Set while the space is busy.
    std::shared_ptr<coord::Backend> backend_ref = nullptr;
    std::size_t offloaded_to = 0;  // 0 if not offloaded. Can be stale, because other code may reclaim the space.
    std::uint64_t cooldown_ticks = 0;
    bool tick_in_flight = false;  // The tick posted to the strand has not reported back.
  };

  void MeasureLoad(GroupId group, SpaceState& state);
  void ApplyAssignment(GroupId group, SpaceState& state);
  void OnReclaimed(GroupId group, SpaceState& state);
  void TickOnWorker(GroupId group, SpaceState& state);
  bool IsSteady(SpaceBackend& space) const;

  ForwardingContext& context_;
  const std::function<SpaceBackend&(GroupId)> open_backend_;
  std::vector<env::Executor*> reactors_;
  std::map<GroupId, SpaceState> states_;
  RateMeter system_group_rate_;
  std::uint64_t ticks_ = 0, offload_count_ = 0;
};

}  // namespace quorate::spaces::forwarding
