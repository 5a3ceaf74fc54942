// Options: how Consul's API behaves on this member. docs/reference/consul.md has them by Consul's names.
//
// Filled by server/consul. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <string>

#include "base/quantities.h"
#include "coord/consul/records.h"

namespace quorate::frontend::consul {

using namespace coord::consul;  // this folder is about nothing else

inline constexpr char kConsulVersion[] = "1.8.7";  // whose answers these are
inline constexpr std::uint64_t kBodyBytesMax = 16 << 20;
inline constexpr std::size_t kNameBytesMax = 1'024;  // names and ids are copied into many records

struct AclOptions {
  bool enabled = false;
  bool default_allow = true;  // what no rule speaks of
  bool key_list_policy = false;
  std::string master_token, default_token;
};

struct Options {
  std::string datacenter = "dc1";
  std::string node;  // the member's name
  std::string address = "127.0.0.1";
  Pairs node_meta;
  std::uint64_t session_ttl_min_ns = 10 * kNsPerSecond;
  std::uint64_t deregister_after_min_ns = 60 * kNsPerSecond;
  std::uint64_t value_bytes_max = 512 << 10;
  std::uint64_t txn_bytes_max = 512 << 10;
  std::uint64_t txn_operations_max = 128;
  AclOptions acl;
  bool can_remove_members = false;  // by /v1/operator; not those of a space
};

}  // namespace quorate::frontend::consul
