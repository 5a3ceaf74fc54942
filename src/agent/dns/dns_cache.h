// DnsCache keeps the servers' last response to each DNS query, for Consul's dns_config.use_cache. The agent still asks
// a server first, and uses the cache only if none answers. It runs on the agent's thread.
//
// An old response would bring back instances that were removed long before an outage. So the owner repeats the queries
// that DueForRefresh returns, and the cache drops those that no client has made for an hour.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "net/ip_address.h"

namespace quorate::cli::consul {

class DnsCache {
 public:
  struct Lookup {
    std::string message;  // A valid query.
    net::IpAddress client;
    bool over_tcp = false;
  };

  // Returns the response as an answer to this very message, and counts as a use.
  std::optional<std::string> Find(const Lookup& lookup, std::uint64_t now_ns);
  void Store(const Lookup& lookup, const std::string& response, std::uint64_t now_ns);
  std::vector<Lookup> DueForRefresh(std::uint64_t now_ns);  // Returns a few at a time.
  void Clear() { entries_.clear(); }

 private:
  struct Entry {
    Lookup lookup;
    std::string response;
    std::uint64_t refreshed_ns = 0, used_ns = 0;
  };

  std::map<std::string, Entry> entries_;
};

}  // namespace quorate::cli::consul
