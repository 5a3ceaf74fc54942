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

// The tagged addresses lan_ipv4 and lan_ipv6. Each is empty if it is not set.
struct LanAddresses {
  std::string ipv4 = {}, ipv6 = {};
};

struct Host {
  std::string name;
  std::string address;                           // An IP address or a host name.
  std::map<std::string, std::string> meta = {};  // In a list of instances, needed only for the first one of each host.
  LanAddresses lan = {};
};

struct Instance {
  Host host;
  std::string address;  // Empty means the host's address.
  std::uint16_t port = 0, weight = 1;
  LanAddresses lan = {};
};

// An empty tag matches all instances. An empty port name selects the default port, which all instances have.
struct ServiceSelector {
  std::string_view name, tag = {}, port_name = {};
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

// A part of the catalog that has a version of its own. Only kInstances depends on checks.
struct Subject {
  enum class Kind : std::uint8_t {
    kHosts,      // Determines the results of FindHost.
    kAddresses,  // Determines the results of FindOwner.
    kInstances,  // Determines the results of FindService for `service`.
    kQueries,    // Determines the results of RunQuery, together with the instances of the query's service.
  };
  Kind kind = Kind::kHosts;
  std::string service = {};
  friend auto operator<=>(const Subject&, const Subject&) = default;
};

class Directory {
 public:
  virtual ~Directory() = default;
  // Returns a number that changes whenever results may have changed although the versions of their subjects have not,
  // as when the token gets other rights. Call it before the lookups.
  virtual std::uint64_t generation() = 0;
  virtual std::uint64_t VersionOf(const Subject& subject) const = 0;
  // Returns false if the replica may be behind, in which case a missing name may in fact exist.
  virtual bool caught_up() const = 0;
  // Returns false if the replica's state must not be shown at all. Every name in the zone then fails.
  virtual bool may_answer() const = 0;
  virtual std::string datacenter() const = 0;

  virtual std::optional<Host> FindHost(std::string_view name) = 0;
  virtual std::vector<Instance> FindService(const ServiceSelector& selector) = 0;
  virtual std::optional<QueryResult> RunQuery(std::string_view name_or_id) = 0;
  // Returns the node or service that has `address`, for reverse lookups.
  virtual std::optional<AddressOwner> FindOwner(const net::IpAddress& address) = 0;
};

}  // namespace quorate::frontend::dns
