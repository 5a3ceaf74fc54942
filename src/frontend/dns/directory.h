// Directory is the DNS server's view of the Consul catalog. It contains only healthy instances, and only records that
// the DNS token may read. server/consul/dns implements it over the local replica.
//
// It runs on the main thread. Callers pass names in lower case, and these match stored names in any letter case.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/ip_address.h"

namespace quorate::frontend::dns {

struct Host {
  std::string name;
  std::string address;                           // An IP address or a host name.
  std::map<std::string, std::string> meta = {};  // In a list of instances, needed only for the first one of each host.
};

struct Instance {
  Host host;
  std::string address;  // Empty means the host's address.
  std::uint16_t port = 0, weight = 1;
};

// The result of a prepared query.
struct QueryResult {
  std::string service;
  std::vector<Instance> instances;
  std::optional<std::uint32_t> ttl = {};
  std::string near = {};  // The host whose instance comes first. "_ip" means the client's host.
};

struct AddressOwner {
  std::string name;
  bool is_service = false;
};

class Directory {
 public:
  virtual ~Directory() = default;
  // Returns a number that changes whenever any lookup result may have changed. Call it before the lookups.
  virtual std::uint64_t version() = 0;
  // Returns false if the replica may be behind, in which case a missing name may in fact exist.
  virtual bool caught_up() const = 0;
  // Returns false if the replica's state must not be shown at all. Every name in the zone then fails.
  virtual bool may_answer() const = 0;
  virtual std::string datacenter() const = 0;

  virtual std::optional<Host> FindHost(std::string_view name) = 0;
  // An empty tag matches all.
  virtual std::vector<Instance> FindService(std::string_view name, std::string_view tag) = 0;
  virtual std::optional<QueryResult> RunQuery(std::string_view name_or_id) = 0;
  // Returns the node or service that has `address`, for reverse lookups.
  virtual std::optional<AddressOwner> FindOwner(const net::IpAddress& address) = 0;
};

}  // namespace quorate::frontend::dns
