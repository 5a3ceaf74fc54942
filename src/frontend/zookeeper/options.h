// Options: the settings of ZooKeeper's port (docs/reference/zookeeper.md has their names), and Hooks: what it leaves to
// the server around it.
//
// Filled by server/zookeeper, tests and the simulator. Hooks are called on the port's thread; each may be empty.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/znode/types.h"

namespace quorate::frontend::zookeeper {

struct Options {
  std::uint64_t server_id = 0;  // the highest byte of the ids of sessions
  std::uint64_t session_timeout_min_ms = 4'000;
  std::uint64_t session_timeout_max_ms = 40'000;
  std::uint64_t leaderless_grace_ns = 1'500'000'000;  // clients are kept so long without a leader: an election or two
  bool read_only_mode = false;
  bool ttl_nodes = false;
  bool enforce_quotas = false;
  bool clickhouse_operations = false;

  bool skip_acls = false;
  std::vector<std::string> schemes{"digest", "ip"};  // that ACLs may name besides world and auth
  std::vector<std::string> required_schemes;         // of which a client must show one; empty: none
  std::vector<coord::AclId> super_users;

  std::uint64_t request_bytes_max = 0xfffff;
  std::uint64_t response_bytes_max = 256 << 20;
  std::uint64_t buffered_bytes_max = 512 << 20;      // of all connections, in both directions; who holds most is closed
  std::uint64_t watch_bytes_max = 1 << 30;           // the same
  std::uint64_t inflight_write_bytes_max = 8 << 20;  // of all writes under way; further ones wait
  // 0: no limit.
  std::uint64_t connections_max = 0;
  std::uint64_t connections_per_address_max = 0;
  std::uint64_t sessions_max = 500'000;             // in the cluster
  std::uint64_t sessions_per_address_max = 50'000;  // that were opened through this member
  std::uint64_t watches_max = 2'000'000;            // of one connection
};

// The server's side of one client's SASL.
class SaslExchange {
 public:
  struct Step {
    std::optional<std::string> token;  // for the client
    std::optional<std::string> user;   // it is over, and this is who it is
  };
  virtual ~SaslExchange() = default;
  virtual Result<Step> ProcessToken(std::string_view token) = 0;
};

struct ReconfigRequest {
  std::optional<std::string> joining, leaving, members;
  std::int64_t from_version = -1;
  bool allowed = false;  // by the ACL of /zookeeper/config
};

struct Hooks {
  // Of all that a connection has sent, if that begins with no length. Nothing: it is no four-letter word.
  std::function<std::optional<std::string>(std::string_view input)> handle_four_letter_word;
  std::function<std::unique_ptr<SaslExchange>()> begin_sasl;
  // `done` once this member's /zookeeper/config says so; with nothing if the outcome is unknown.
  std::function<void(ReconfigRequest, std::function<void(std::optional<coord::ZnodeCode>)> done)> reconfigure;
};

}  // namespace quorate::frontend::zookeeper
