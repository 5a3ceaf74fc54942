// AuthGate: the one place that every call passes before its handler is made: who calls, and whether such a call is
// theirs to make. Keys are not judged here, but where the state is right for it: when a command is executed and when a
// read is answered (coord/auth/access.h).
//
// Used by EtcdFrontend. Thread rule: the reactor's thread.
//
// Invariant: a refusal for what this member knows is final only behind a read barrier (Backend::Admit). So whoever was
// just let in by another member is not turned away by one that has not heard of it.
//
// access_rules.h says what the settings of the node and the space demand beyond that.
#pragma once

#include <functional>
#include <memory>

#include "base/result.h"
#include "frontend/etcd/auth/access_rules.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/token_provider.h"
#include "frontend/etcd/common/wiring.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

// A backup presents the secret of --backup-secret-file with this metadata.
inline constexpr char kBackupSecretMetadata[] = "quorate-backup-secret";

class AuthGate {
 public:
  using Open = std::function<std::unique_ptr<net::CallHandler>(net::ServerCall&, std::shared_ptr<CallAuth>)>;

  AuthGate(const Wiring& wiring, TokenProvider& tokens);

  // The handler that `open` makes, now or once it is certain that the call may be made, or one that refuses it.
  // `auth_enabled`: as far as this member knows; the group has the last word.
  // `is_backup`: the method only reads what a backup holds.
  std::unique_ptr<net::CallHandler> Pass(Rule rule, bool is_backup, bool auth_enabled, net::ServerCall& call,
                                         Open open);
  // For a method that is administration only with some requests. Calls `done` with OK if the call passes the guard on
  // administration, possibly before it returns.
  void CheckAdministration(const net::ServerCall& call, std::function<void(const Status&)> done);
  std::shared_ptr<CallAuth> Identify(const net::ServerCall& call) const;  // null: nobody

 private:
  class PendingWrites;
  using Verdict = std::function<void(coord::AuthResult result, std::shared_ptr<CallAuth> who)>;

  AccessRules RulesFor(Rule rule, SpaceProtection protection) const;
  bool HasBackupSecret(const net::ServerCall& call) const;
  std::shared_ptr<CallAuth> Identify(const net::ServerCall& call, const AccessRules& rules) const;
  void Authorize(const net::ServerCall& call, Rule rule, SpaceProtection protection, bool admits_backup_role,
                 std::shared_ptr<CallAuth> who, Verdict done);

  const Wiring& wiring_;
  TokenProvider& tokens_;
  const std::shared_ptr<PendingWrites> pending_writes_;
};

}  // namespace quorate::frontend::etcd
