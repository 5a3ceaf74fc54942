// GroupInitializer proposes the first command of a new or restored group, and holds back all requests until that
// command has been applied.
//
// Problem: a log is replayed from an empty state, which is at feature level 1 and has no members. A restored state has
// no members either, and its revision may be one that an earlier restore has handed out. Data of an old release can be
// below kFeatureLevelFloor. No code outside apply is written for such states.
//
// Rule: the leader passes a read barrier, so that it knows the whole log, and then proposes one command. The command
// raises the level, fills the member table, sets the history id and raises the revision, as far as each is needed.
//  - A new or restored cluster gets the level of the leader's build. Founders that have not connected are assumed to
//    run the same build.
//  - A cluster with older data gets the floor, so that its members can still be downgraded. FeatureLevelRaiser takes it
//    further. A leader of version 0.9.0 may never raise the level, so its followers propose the command too.
//  - A space gets the level of its cluster.
// The command has no effect on a group that is initialized, so it may be proposed any number of times.
//
// Failure case: if the leader's clock is behind the backup, a restored group serves nobody, and the leader says why.
//
// A group that reaches kHistoryLevel by an upgrade gets its history id from the same command, and serves meanwhile.
//
// Runs on the main thread until the group is initialized, and then on the space's strand.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "base/lifetime_guard.h"
#include "coord/machine.h"
#include "host/options.h"
#include "replica/group.h"

namespace quorate::host {

class GroupInitializer {
 public:
  // `on_initialized` is called once, unless the group is initialized from the start.
  GroupInitializer(const HostOptions& options, const HostHooks& hooks, replica::Group& group,
                   const coord::Machine& machine, env::Executor& executor, const env::Clock& clock,
                   std::function<void()> on_initialized);

  bool initialized() const { return initialized_; }  // Never becomes false again.
  bool stopped() const { return stopped_; }
  bool has_waiting_requests() const { return !waiting_.empty(); }
  const Status& problem() const { return problem_; }  // Why this leader cannot initialize the group, or OK.

  // Calls `resume` with OK once the group is initialized, in the order of the calls. If the deadline passes first,
  // `resume` gets an error that the client may retry. REQUIRES: !initialized().
  void WhenInitialized(std::uint64_t deadline_ns, std::function<void(Status)> resume);
  void Poll();  // Call it after entries were applied, and about every 100 ms.
  void Stop();  // Fails the waiting requests, and all later ones.

 private:
  struct WaitingRequest {
    std::uint64_t deadline_ns = 0;
    std::function<void(Status)> resume;
  };

  bool IsStateInitialized() const;
  bool LacksHistoryId() const;
  bool ShouldPropose() const;
  std::uint32_t TargetLevel() const;  // Returns zero if it is not known yet.
  Result<Revision> TargetRevision() const;
  void Propose();
  void ReleaseRequests();
  void FailRequestsDueBy(std::uint64_t time_ns);

  const HostOptions& options_;
  const HostHooks& hooks_;
  replica::Group& group_;
  const coord::Machine& machine_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const std::function<void()> on_initialized_;
  std::deque<WaitingRequest> waiting_;
  Status problem_;
  bool initialized_ = false;
  bool proposing_ = false;
  bool stopped_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::host
