// ReportCollector asks other servers for their ServerReport. Each question runs on a thread of its own, so an address
// that does not answer delays neither the caller nor the other questions. Not thread-safe.
#pragma once

#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/config/config.h"
#include "node/membership/server_report.h"

namespace quorate::server::zookeeper {

class ReportCollector {
 public:
  struct Answer {
    env::HostPort peer;
    std::optional<ServerReport> report;
  };

  // The destructor waits for the open questions, which takes a few seconds if a host is unreachable.
  explicit ReportCollector(const ServeConfig& config) : config_(config) {}

  // Sends a question to each of `peers` that has no open one.
  void Ask(const std::vector<env::HostPort>& peers, bool has_edit);
  // Returns the outcomes that have arrived since the last call. Does not block.
  std::vector<Answer> TakeAnswers();

 private:
  struct Channel {
    std::shared_ptr<env::TlsContext> tls;  // Not shared between threads. May be null.
    std::future<Answer> answer;
  };

  const ServeConfig& config_;
  std::map<std::string, Channel> channels_;  // By HOST:PORT.
};

}  // namespace quorate::server::zookeeper
