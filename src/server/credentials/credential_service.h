// CredentialService implements quorate.v1.Credentials. It changes the listed keys in the system group. Every node has
// the CA's key, so any of them can issue a credential or admit a node. No private key and no join secret enters
// the log.
//
// The leader also keeps the list in step with the members. It lists its own key, withdraws the keys of removed nodes,
// drops expired join tokens, and promotes each node that has joined once it has caught up.
//
// Runs on the main thread. The frontend has authorized each call except Join.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "node/config/config.h"
#include "server/credentials/credential_tokens.h"
#include "server/credentials/key_list_keeper.h"
#include "server/services/node_call_dispatcher.h"
#include "spaces/manager/space_manager.h"

namespace quorate::v1 {
class CreateCredentialRequest;
class CredentialList;
class JoinClusterRequest;
class RevokeCredentialsRequest;
}  // namespace quorate::v1

namespace quorate::server {

class CredentialService {
 public:
  // `keeper` is null without --listed-keys. All calls then fail.
  CredentialService(NodeCallDispatcher& calls, const ServeConfig& config, spaces::SpaceManager& manager,
                    KeyListKeeper* keeper, CredentialTokens::Hooks hooks);

  void Tick();  // Call about every 100 ms.

 private:
  using Keys = std::vector<coord::ListedKey>;

  template <class Request, class Handler>
  void Register(NodeCallDispatcher& calls, NodeMethod method, Handler handler);
  Status Create(const v1::CreateCredentialRequest& request, const CallReply& reply, const coord::Origin& origin);
  Status List(const CallReply& reply);
  Status Revoke(const v1::RevokeCredentialsRequest& request, const CallReply& reply, const coord::Origin& origin);
  Status Join(const v1::JoinClusterRequest& request, const CallReply& reply, const coord::Origin& origin);

  void ListKey(const coord::ListedKey& key, const std::string& response, const CallReply& reply,
               const coord::Origin& origin);
  void DeleteTokens(const v1::CredentialList& revoked, const coord::Origin& origin) const;
  Status CheckJoinToken(const std::string& secret, const Keys& keys) const;
  void AddLearner(const coord::ListedKey& node, const spaces::Done& done);
  // Proposes the changed list. If that succeeds, this node enforces the list before `done` runs.
  void ChangeKeys(std::function<Status(Keys*)> change, spaces::Done done, const spaces::OptionalOrigin& origin);
  // Drops expired tokens and the keys of removed nodes, and lists this node's key and its CA's.
  void UpdateKeys(Keys* keys) const;
  void PromoteJoinedNodes();

  std::int64_t NowMs() const;
  const coord::PlacementPolicy& policy() const { return context_.table().policy(); }
  std::vector<coord::MemberInfo> Members() const { return context_.system_group.backend().members(); }

  const ServeConfig& config_;
  spaces::SpaceManager& manager_;
  spaces::SpaceContext& context_ = manager_.context();
  KeyListKeeper* const keeper_;
  const CredentialTokens tokens_;
  std::optional<coord::ListedKey> own_key_;
  std::optional<coord::ListedKey> own_ca_;
  std::uint64_t next_check_ns_ = 0;
  bool is_outdated_ = false;  // The previous check has found the list out of step.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
