// Pod: what the steps of `quorate kubernetes` share, and how they wait.
//
// Made by command.cc. Thread rule: the main thread, and the steward's while a member runs.
#pragma once

#include <chrono>
#include <string>

#include "cli/kubernetes/api_server.h"
#include "cli/kubernetes/pod_names.h"
#include "cli/kubernetes/volume.h"
#include "node/config/config.h"

namespace quorate::cli::kubernetes {

struct Pod {
  server::ServeConfig config;
  PodNames names;
  ApiServer api;
  Volume volume;
};

// SIGTERM, kept from the member: it may have to vote on its own removal first. Made before there are threads.
class TerminationSignal {
 public:
  TerminationSignal();
  // Sleeps so long, or until it comes.
  void WaitFor(std::chrono::milliseconds timeout);
  bool requested() const { return requested_; }

 private:
  bool requested_ = false;
};

// Logs why a loop does not get on: when the reason is another, and each minute.
class StallLogger {
 public:
  void Report(const Status& status);

 private:
  std::string last_message_;
  std::chrono::steady_clock::time_point next_log_time_;
};

}  // namespace quorate::cli::kubernetes
