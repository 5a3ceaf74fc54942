// Lender: lends busy spaces to the node's other reactors, copy and backend together (spaces/offload/offload_policy.h
// says which). There they propose, replicate, apply, read and feed watches. All else happens at home, and who needs a
// space for it recalls it. Why so: docs/dev/design/008-spaces.md.
//
// Owned by Backends, which ticks it. Thread rule: the home thread. No reactor runs a task of it once it is gone.
// Invariant: a space is lent only while it is steady: nothing is to be steered, routed, resolved or waited for.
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

  void SetWorkers(std::vector<env::Executor*> reactors);  // in the place of the former ones
  bool has_workers() const { return !reactors_.empty(); }
  void Track(Replica& replica);  // it may be busy
  void Tick();
  void ReclaimAll();
  bool idle() const { return states_.empty(); }
  OffloadCounts counts() const;

 private:
  struct RateMeter {
    std::uint64_t Update(std::uint64_t requests);  // each tick; a second, lately
    std::uint64_t last_count = 0, sum = 0;
  };
  struct SpaceState {
    SpaceAssignment assignment = {};
    RateMeter rate;
    bool recently_active = true;
    SpaceBackend* space = nullptr;  // while it is busy
    std::shared_ptr<coord::Backend> backend_ref = nullptr;
    std::size_t offloaded_to = 0;  // as far as this knows: anybody may recall it
    std::uint64_t cooldown_ticks = 0;
    bool tick_in_flight = false;  // and not back yet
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
