// TokenRights remembers what the tokens of the agent's clients may do, so that the agent can authorize their requests
// during an outage. It runs on the agent's thread.
//
// Invariants:
// 1. Rights come only from a server that has a quorum. An unknown token has no rights, and neither has any token until
//    a server has said whether ACLs are enabled.
// 2. A token is forgotten when it expires or a server rejects it. While the servers are available, each token is
//    verified again every five minutes.
// 3. Rights are kept in memory only. The fact that ACLs are disabled is stored.
// 4. The one exception to the first rule is the agent's recovery token, which no server knows.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "agent/agent_tokens.h"
#include "agent/server_link.h"
#include "frontend/consul/rights.h"

namespace quorate::cli::consul {

class TokenRights {
 public:
  // If `ttl_ns` is set, rights that are older count as unverified. That is Consul's acl.down_policy = "deny".
  TokenRights(ServerLink& link, AgentState& state, const AgentTokens& own_tokens, const std::string& node,
              std::optional<std::uint64_t> ttl_ns);

  bool acls_disabled() const { return state_.header.acls_disabled; }
  bool IsRecoveryToken(const std::string& token) const {
    return !acls_disabled() && own_tokens_.IsRecoveryToken(token);
  }
  // Returns null if the token is not verified. The result is valid until the event loop runs.
  const frontend::consul::Rights* Find(const std::string& token) const;
  bool IsFresh(const std::string& token) const;  // Returns true if the token needs no new verification yet.
  // Asks a server for the token's rights, and then calls `done` with the server's reply.
  void Verify(const std::string& token, net::HttpClient::Done done);
  // Learns from the reply to a client's request. It may start a verification.
  void OnReply(const std::string& token, const Result<net::HttpReply>& reply);
  void VerifyOld();  // Call it about once a second while the servers are available.

 private:
  struct Verified {
    frontend::consul::Rights rights;
    std::int64_t expires_ns = 0;  // Wall-clock time. Zero means never.
    std::uint64_t verified_ns = 0, used_ns = 0;
  };

  void VerifyInBackground(const std::string& token);
  void Remember(const std::string& token, std::string_view body);

  ServerLink& link_;
  AgentState& state_;
  const AgentTokens& own_tokens_;
  const std::optional<std::uint64_t> ttl_ns_;
  const frontend::consul::Rights all_rights_{true};
  const frontend::consul::Rights recovery_rights_;
  std::map<std::string, Verified> tokens_;
  std::set<std::string> in_flight_;
  std::uint64_t next_mode_check_ns_ = 0;
  bool mode_known_ = false;
  bool supported_ = true;  // False while the servers are too old to describe rights.
};

}  // namespace quorate::cli::consul
