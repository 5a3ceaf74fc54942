// BlockedRequests holds this member's requests that conflict with a cross-space transaction, and resumes them when the
// transaction has ended. Requests resume in the order of their deadlines, which is normally oldest first. If the queue
// is full or a request times out, the request fails with an error that names the transaction.
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "base/lifetime_guard.h"
#include "base/time_units.h"
#include "coord/machine.h"
#include "coord/txn/messages.h"
#include "env/clock.h"
#include "env/executor.h"

namespace quorate::host {

class BlockedRequests {
 public:
  static constexpr std::size_t kRequestsMax = 1'024;
  static constexpr std::uint64_t kBytesMax = 32 << 20;
  static constexpr std::uint64_t kTimeoutNs = 4 * kSecond;  // Below etcdctl's timeout of 5 s.

  struct Request {
    std::vector<coord::cross_space::AttemptId> blockers;
    Status error;
    std::function<void(Status)> resume;  // OK means that the caller should try the request again.
    std::uint64_t bytes = 0;
    std::uint64_t since_ns = 0;
  };

  BlockedRequests(const coord::Machine& machine, env::Executor& executor, const env::Clock& clock)
      : machine_(machine), executor_(executor), clock_(clock) {}

  // Returns until when a request that blocks now may wait. That is early enough for the error to reach the client
  // before `deadline_ns`. Zero means that the client set no deadline.
  std::uint64_t WaitDeadline(std::uint64_t deadline_ns) const;
  // Queues `request`. If the queue is full or closed, it calls `resume` with the request's error before it returns.
  void Add(std::uint64_t wait_deadline_ns, Request request);
  void SchedulePoll();
  void Close();  // Fails all queued requests soon, and refuses new ones.

 private:
  bool CanResume(Request& request) const;
  void Poll();

  const coord::Machine& machine_;
  env::Executor& executor_;
  const env::Clock& clock_;
  std::multimap<std::uint64_t, Request> by_deadline_;
  std::uint64_t bytes_ = 0;
  bool poll_posted_ = false, timer_armed_ = false, closed_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::host
