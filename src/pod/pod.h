// Pod holds the configuration and resources that the parts of `quorate kubernetes` share. The main thread sets it up.
// While a member runs, the PodController's thread also reads it. The two helper classes are not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "node/config/config.h"
#include "pod/api_server.h"
#include "pod/pod_names.h"
#include "pod/volume.h"

namespace quorate::cli::kubernetes {

struct Pod {
  server::ServeConfig config;
  PodNames names;
  ApiServer api;
  Volume volume;
};

// Returns a random id for a cluster or a member. It is never 0, and stays positive in clients that print it as a signed
// number.
std::uint64_t NewRandomId();

// TerminationSignal blocks SIGTERM and lets the caller poll for it. The member must not stop on SIGTERM directly,
// because it may first have to vote on its own removal. Create it before any thread starts, so that all threads inherit
// the signal mask.
class TerminationSignal {
 public:
  TerminationSignal();
  // Sleeps for `timeout`, or until SIGTERM arrives. Only this method updates requested().
  void WaitFor(std::chrono::milliseconds timeout);
  bool requested() const { return requested_; }

 private:
  bool requested_ = false;
};

// StallLogger logs why a retry loop makes no progress, whenever the reason changes and otherwise once per minute.
class StallLogger {
 public:
  void Report(const Status& status);

 private:
  std::string last_message_;
  std::chrono::steady_clock::time_point next_log_time_;
};

}  // namespace quorate::cli::kubernetes
