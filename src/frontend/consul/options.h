// Options configures the Consul API on this member. docs/reference/consul.md lists the settings under Consul's names.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/quantities.h"
#include "base/time_units.h"
#include "coord/consul/records.h"

namespace quorate::frontend::consul {

using namespace coord::consul;  // Every file in this directory works with these types.

inline constexpr char kConsulVersion[] = "1.8.7";  // The version whose responses the API reproduces.
inline constexpr std::uint64_t kBodyBytesMax = 16 << 20;
inline constexpr std::size_t kNameBytesMax = 1'024;  // Names and ids are copied into many records.

struct AclOptions {
  bool enabled = false;
  bool default_allow = true;  // Applies if no rule matches.
  bool key_list_policy = false;
  std::string master_token, default_token;
  bool public_dns = false;  // If DNS has no token of its own, it shows all services and nodes.
  // Returns true if the cluster lists the credential with this id (credential_token.h). Null if it lists none.
  std::function<bool(std::string_view id)> is_listed = {};
  // Set by --require-auth. A request then needs its own token, or the certificate of an administrator of `space`.
  bool required = false;
  std::string space = "default";
};

struct Options {
  std::string datacenter = "dc1";
  std::string version = kConsulVersion;  // The version that responses report.
  std::string node;                      // This member's name.
  std::string address = "127.0.0.1";
  Pairs node_meta;
  std::function<Pairs()> current_node_meta = {};  // If set, replaces `node_meta`, which a reload can then change.
  std::uint64_t session_ttl_min_ns = 10 * kSecond;
  std::uint64_t deregister_after_min_ns = 60 * kSecond;
  std::uint64_t value_bytes_max = 512 << 10;
  std::uint64_t txn_bytes_max = 512 << 10;
  std::uint64_t txn_operations_max = 128;
  std::uint64_t max_staleness_ns = 0;  // Bounds the age of ?stale and ?cached reads. Zero means no bound.
  AclOptions acl;
  // `consul agent -server` sets these three for the space `default`.
  std::uint16_t lan_port = 0;
  bool removes_dead_members = false;
  std::string own_agent_secret;     // The secret of the agent that runs in such a server (agent_identity.h).
  bool can_remove_members = false;  // Allows member removal through /v1/operator. False for spaces.
  // These control the failure detection of members and the reaping of agents (server/consul/liveness).
  bool end_sessions_of_dead_members = false;
  std::uint64_t member_timeout_ns = 15 * kSecond;
  std::uint64_t stopped_member_timeout_ns = 300 * kSecond;
  std::uint64_t reconnect_timeout_ns = 72 * (3'600 * kSecond);

  bool is_consul_server() const { return lan_port != 0; }
};

}  // namespace quorate::frontend::consul
