// Directory: what DNS knows of the catalogue. Only what is healthy and what DNS may read is in it.
//
// Implemented by server/consul/dns over a member's state, asked by zone.h. Thread rule: the state's. Names are asked
// for in lower case and found in any.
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
  std::string address;                           // or a name
  std::map<std::string, std::string> meta = {};  // in a list of instances, only the first of each host needs it
};

struct Instance {
  Host host;
  std::string address;  // empty: its host's
  std::uint16_t port = 0, weight = 1;
};

// What a prepared query finds.
struct QueryResult {
  std::string service;
  std::vector<Instance> instances;
  std::optional<std::uint32_t> ttl = {};
  std::string near = {};  // the host whose instance comes first; "_ip": that of who asks
};

struct AddressOwner {
  std::string name;
  bool is_service = false;
};

class Directory {
 public:
  virtual ~Directory() = default;
  virtual std::uint64_t version() = 0;  // asked first; the same as long as all answers are
  virtual bool caught_up() const = 0;   // if not, what is missing here may well exist
  virtual std::string datacenter() const = 0;

  virtual std::optional<Host> FindHost(std::string_view name) = 0;
  virtual std::vector<Instance> FindService(std::string_view name, std::string_view tag) = 0;  // no tag: all
  virtual std::optional<QueryResult> RunQuery(std::string_view name_or_id) = 0;
  virtual std::optional<AddressOwner> FindOwner(const net::IpAddress& address) = 0;
};

}  // namespace quorate::frontend::dns
