// DiscoveryFile stores what `consul agent` must remember to find its cluster: the addresses where it has seen servers,
// and a server's nonce and promise (founding.h). The file is DIR/consul-servers (docs/dev/disk-format.md).
//
// The methods block until a change is durable, and may be called on any thread.
#pragma once

#include <cstdint>
#include <mutex>
#include <vector>

#include "agent/server/founding.h"
#include "base/result.h"
#include "env/disk.h"

namespace quorate::cli::consul {

class DiscoveryFile {
 public:
  struct Contents {
    std::uint64_t nonce = 0;
    Founders promise = {};
    std::vector<env::HostPort> servers = {};     // The most recently discovered come first.
    std::vector<env::HostPort> retry_join = {};  // Through which they were discovered.
  };

  explicit DiscoveryFile(env::Disk& disk) : disk_(disk) {}

  // Reads the file, or creates it with `new_nonce`. Call it first. If `retry_join` has changed, it may lead to another
  // cluster, so the servers are forgotten.
  Status Open(std::uint64_t new_nonce, const std::vector<env::HostPort>& retry_join);
  Contents contents() const;
  Status SetPromise(const Founders& promise);
  // Forgets the oldest other addresses if there are too many. Logs a failure, because the addresses are only hints.
  void RememberServers(const std::vector<env::HostPort>& servers);

 private:
  Status Save() const;

  env::Disk& disk_;
  mutable std::mutex mutex_;
  Contents contents_;
};

}  // namespace quorate::cli::consul
