// Waiting: the requests of this member that have met what a transaction holds. They go on when it has ended, the oldest
// first; beyond kMost of them, or after kPatienceNs, they are told which transaction it is.
//
// Made by GroupBackend for the first. Thread rule: the group's executor thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "coord/machine.h"
#include "coord/txn/messages.h"
#include "env/clock.h"
#include "env/executor.h"

namespace quorate::host {

class BlockedRequests {
 public:
  static constexpr std::size_t kRequestsMax = 1'024;
  static constexpr std::uint64_t kBytesMax = 32 << 20;
  static constexpr std::uint64_t kTimeoutNs = 4'000'000'000;  // etcdctl waits for five seconds

  struct Request {
    std::vector<coord::cross_space::AttemptId> blockers;
    Status error;
    std::function<void(Status)> resume;  // ok: they are gone, or it is time to look
    std::uint64_t bytes = 0;
    std::uint64_t since_ns = 0;
  };

  BlockedRequests(const coord::Machine& machine, env::Executor& executor, const env::Clock& clock)
      : machine_(machine), executor_(executor), clock_(clock) {}

  // For a request that begins to wait now: so early that its client still hears why.
  std::uint64_t WaitDeadline(std::uint64_t deadline_ns) const;
  void Add(std::uint64_t wait_deadline_ns, Request request);  // a refusal may come from inside
  void SchedulePoll();
  void Close();  // nobody waits any more

 private:
  bool CanResume(Request& request) const;
  void Poll();

  const coord::Machine& machine_;
  env::Executor& executor_;
  const env::Clock& clock_;
  std::multimap<std::uint64_t, Request> by_deadline_;
  std::uint64_t bytes_ = 0;
  bool poll_posted_ = false, timer_armed_ = false, closed_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::host
