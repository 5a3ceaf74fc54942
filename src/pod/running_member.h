// RunningMember runs the pod's member, and lets another thread read its membership state and propose changes. That
// thread makes the calls to the Kubernetes API server, so a slow call never delays the log.
//
// The thread that calls Run becomes the node's main thread. WaitForState, Propose and Stop are for the PodController's
// thread, and take effect after the node's next turn, which lasts about 100 ms.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "base/result.h"
#include "pod/ownership.h"
#include "pod/pod.h"
#include "pod/resizing.h"
#include "server/node.h"

namespace quorate::cli::kubernetes {

class RunningMember {
 public:
  RunningMember(const Pod& pod, FormerOwners former_owners) : pod_(pod), former_owners_(std::move(former_owners)) {}

  // Runs a server::Node on the volume's member/ directory, and returns its result.
  Status Run();
  // Valid after Run. True if the member was removed from the cluster or its data directory was rolled back.
  bool removed() const { return removed_; }

  // Blocks until the main thread has captured a fresh state. Returns nullopt if the member has exited.
  std::optional<MembershipState> WaitForState();
  // Blocks until the change is applied or fails, or until the member exits.
  Status Propose(const MemberChange& change);
  // Asks the member to transfer its leadership and shut down, which makes Run return. Does not wait.
  void Stop();

 private:
  void ServeController(server::Node& node);
  void CompleteAdoption(host::GroupHost& host);
  void Submit(host::GroupHost& host, const MemberChange& change);

  const Pod& pod_;
  FormerOwners former_owners_;  // Emptied once the member table names none of their pods. Main thread only.
  std::chrono::steady_clock::time_point next_address_update_;
  bool removed_ = false;
  std::mutex mutex_;  // Guards all fields below.
  std::condition_variable state_changed_;
  std::optional<MembershipState> state_;
  std::optional<MemberChange> pending_change_;
  std::optional<Status> outcome_;
  bool stop_requested_ = false;
  bool exited_ = false;
};

}  // namespace quorate::cli::kubernetes
