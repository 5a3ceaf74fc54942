// LeaderWatch finds out whether this host's Consul server has all of its cluster's writes. That is so if it still leads
// after so many other servers have stopped that the rest are no quorum. Consul steps down within seconds of that, so
// the watch has a thread of its own.
#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "cli/consul_compat/switching/local_consul.h"

namespace quorate::cli::consul {

struct ConsulServerAddress {
  std::string name;
  env::HostPort lan, raft;
};

struct ConsulLeadership {
  std::uint64_t term = 0;  // Zero if this server does not lead.
  std::uint64_t last_index = 0;
  bool has_applied_all = false;
  std::vector<std::string> voters = {};  // Their addresses. Consul removes a stopped server within seconds.
};

ConsulLeadership ReadLeadership(const LocalConsul& consul);  // Blocks. Any thread.

class LeaderWatch {
 public:
  LeaderWatch(const LocalConsul& consul, std::vector<ConsulServerAddress> others)
      : consul_(consul), others_(std::move(others)), thread_(std::bind_front(&LeaderWatch::Run, this)) {}

  // Returns the term in which this server outlasted the quorum, for as long as that stays lost. Otherwise zero.
  std::uint64_t last_term() const { return last_term_; }

 private:
  void Run(const std::stop_token& stop);
  std::vector<std::string> FindStoppedServers() const;

  const LocalConsul& consul_;
  const std::vector<ConsulServerAddress> others_;
  std::atomic<std::uint64_t> last_term_ = 0;
  std::jthread thread_;
};

}  // namespace quorate::cli::consul
