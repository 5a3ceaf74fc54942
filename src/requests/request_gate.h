// RequestGate holds what the requests of one thread share: the clients, the recent usage, and the link to the node's
// AdmissionQueue. request.h shows the path of a request.
//
// Create and destroy it on the main thread, while its own thread does not run. Call it on its executor's thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "base/lifetime_guard.h"
#include "env/clock.h"
#include "env/executor.h"
#include "env/scoped_timer.h"
#include "requests/admission_queue.h"
#include "requests/lease_tracker.h"
#include "requests/request.h"

namespace quorate::requests {

// What the gates of one node share. It must outlive them.
struct NodeContext {
  const env::Clock& clock;
  const std::uint64_t slow_request_ns;
  const std::uint64_t slow_apply_ns;
  const bool journals_all_writes = false;
  AdmissionQueue queue = {};
  LeaseTracker leases = {};
  std::atomic<std::uint64_t> last_client_id = 0;
  std::vector<RequestGate*> gates = {};  // Main thread only.
};

struct UsageTables {
  UsageTable callers, addresses, prefixes{UsageTable::Names::kPrefixes};

  std::array<UsageTable*, 3> all() { return {&callers, &addresses, &prefixes}; }
};

class RequestGate {
 public:
  RequestGate(NodeContext& node, env::Executor& executor);
  ~RequestGate();

  // Adds the rates of the last two to four seconds, and what the connections hold. An empty `space` selects all.
  void AddUsage(std::string_view space, UsageTables* out);
  // Closes the connections that match every argument that is not empty, and returns their number. `address` may have
  // a port.
  std::size_t Disconnect(std::string_view space, std::string_view caller, std::string_view address);
  // Runs `task` on the gate's thread, unless the gate is destroyed first. Any thread.
  void Post(std::function<void()> task) { executor_.Post(lifetime_.Guard(std::move(task))); }

 private:
  friend class Client;
  friend class Request;

  std::uint64_t now_ns() const { return node_.clock.MonotonicNs(); }
  // The last row is null if there is no key.
  std::array<Usage*, 3> RowsFor(Client& client, std::string_view space, Protocol protocol, std::string_view caller,
                                std::string_view key);
  void StartPeriod();
  void OnRequestQueued();
  void PollQueue();
  void StartAdmittedRequests();
  void ResumeWritesSoon(std::uint64_t client_id);

  NodeContext& node_;
  env::Executor& executor_;
  std::map<std::uint64_t, Client*> clients_;
  UsageTables usage_;
  std::array<UsageTable::Rows, 3> previous_usage_;
  std::uint64_t period_start_ns_ = 0, previous_start_ns_ = 0;
  Inbox inbox_;
  std::size_t queued_requests_ = 0;
  bool is_polling_ = false;
  env::ScopedTimer period_timer_{executor_}, poll_timer_{executor_};
  LifetimeGuard lifetime_;
};

}  // namespace quorate::requests
