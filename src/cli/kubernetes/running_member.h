// RunningMember: the member of this pod, as another thread may see and ask it. So no wait for the API server holds up
// the log.
//
// Thread rule: Run owns its caller, which becomes the home thread; the rest is for the steward's.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <set>

#include "base/result.h"
#include "cli/kubernetes/pod.h"
#include "cli/kubernetes/resizing.h"
#include "server/node.h"

namespace quorate::cli::kubernetes {

class RunningMember {
 public:
  explicit RunningMember(const Pod& pod) : pod_(pod) {}

  // As server::RunNode.
  Status Run();
  // After Run: it was removed, or set back.
  bool removed() const { return removed_; }

  // Waits for the member's next chores. Nothing: it has ended.
  std::optional<MembershipState> WaitForState();
  // Waits until it is decided or refused.
  Status Propose(const MemberChange& change);
  // It hands its leadership over, and Run returns.
  void Stop();

 private:
  void OnPeriodicTasks(host::GroupHost& host, const std::set<ReplicaId>& connected_peers);
  void Submit(host::GroupHost& host, const MemberChange& change);

  const Pod& pod_;
  bool removed_ = false;
  std::mutex mutex_;  // of all below
  std::condition_variable state_changed_;
  std::optional<MembershipState> state_;
  std::optional<MemberChange> pending_change_;
  std::optional<Status> outcome_;
  bool stop_requested_ = false;
  bool exited_ = false;
};

}  // namespace quorate::cli::kubernetes
