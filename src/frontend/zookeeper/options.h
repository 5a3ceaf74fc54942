// Options holds the settings of the ZooKeeper port, which docs/reference/zookeeper.md describes. Hooks holds the
// callbacks for the features that the surrounding server implements. Each hook may be empty, and runs on the main
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time_units.h"
#include "coord/origin.h"
#include "coord/znode/types.h"

namespace quorate::frontend::zookeeper {

struct Options {
  std::uint64_t server_id = 0;  // Its low seven bits form the top byte of session ids.
  std::uint64_t session_timeout_min_ms = 4'000;
  std::uint64_t session_timeout_max_ms = 40'000;
  // Clients stay connected this long without a leader, which allows for an election or two.
  std::uint64_t leaderless_grace_ns = 1'500 * kMillisecond;
  std::uint64_t max_staleness_ns = 0;  // Bounds the age of reads. Zero means no bound.
  bool read_only_mode = false;
  bool ttl_nodes = false;
  bool enforce_quotas = false;
  bool clickhouse_operations = false;

  bool skip_acls = false;
  bool exists_checks_acl = false;
  std::vector<std::string> schemes{"digest", "ip"};  // The schemes that ACLs may use besides world and auth.
  std::vector<std::string> required_schemes;         // If not empty, a client must authenticate with one of these.
  std::vector<coord::AclId> super_users;

  std::uint64_t request_bytes_max = 0xfffff;
  std::uint64_t response_bytes_max = 256 << 20;
  // These two limit the total over all connections. If one is exceeded, the connection that uses the most is closed.
  std::uint64_t buffered_bytes_max = 512 << 20;
  std::uint64_t watch_bytes_max = 1 << 30;
  // Limits the total size of writes in flight. Further writes wait.
  std::uint64_t inflight_write_bytes_max = 8 << 20;
  // For the following limits, zero means no limit.
  std::uint64_t connections_max = 0;
  std::uint64_t connections_per_address_max = 0;
  std::uint64_t sessions_max = 500'000;             // In the whole cluster.
  std::uint64_t sessions_per_address_max = 50'000;  // Counts only sessions opened through this member.
  std::uint64_t watches_max = 2'000'000;            // Per connection.
};

// The server side of one client's SASL authentication.
class SaslExchange {
 public:
  struct Step {
    std::optional<std::string> token;  // The token to send to the client.
    std::optional<std::string> user;   // Set when authentication has succeeded.
  };
  virtual ~SaslExchange() = default;
  virtual Result<Step> ProcessToken(std::string_view token) = 0;
};

struct ReconfigRequest {
  std::optional<std::string> joining, leaving, members;
  std::int64_t from_version = -1;
  bool allowed = false;  // True if the ACL of /zookeeper/config lets the client write.
  coord::Origin origin = {};
};

struct Hooks {
  // Receives a new connection's input if it does not begin with a valid frame length. Returns the response, or nullopt
  // if the input is not a four-letter word.
  std::function<std::optional<std::string>(std::string_view input)> handle_four_letter_word;
  std::function<std::unique_ptr<SaslExchange>()> begin_sasl;
  // Returns true if the local state is within Options::max_staleness_ns. Otherwise a read passes a barrier.
  std::function<bool(std::uint64_t bound_ns)> is_fresh;
  // Changes the membership. On success, calls `done` once this member's /zookeeper/config shows the change. Passes
  // nullopt if the outcome is unknown.
  std::function<void(ReconfigRequest, std::function<void(std::optional<coord::ZnodeCode>)> done)> reconfigure;
};

}  // namespace quorate::frontend::zookeeper
