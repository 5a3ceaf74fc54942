// AuthGate: the one place that every call passes before its handler is made: who calls, and whether such a call is
// theirs to make. Keys are not judged here, but where the state is right for it: when a command is executed and when a
// read is answered (coord/auth/access.h).
//
// Used by EtcdFrontend. Thread rule: the reactor's thread.
//
// Invariant: a refusal for what this member knows is final only behind a read barrier (Backend::Admit). So whoever was
// just let in by another member is not turned away by one that has not heard of it.
//
// With AuthOptions::required, a space without users admits only the administrator's certificate, and a stream needs a
// user when it opens.
#pragma once

#include <functional>
#include <memory>

#include "base/result.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/token_provider.h"
#include "frontend/etcd/common/wiring.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

// Who may call a method. Each method has its rule in rpc_methods.cc.
enum class Rule {
  kAdmin,   // who has the role root
  kAnyone,  // with a token or without
  kUser,    // whoever is known; some of these look closer themselves
  kKeys,    // whoever is known, and has the permissions for the keys
  kStream,  // each of its requests is judged, by the stream
};

class AuthGate {
 public:
  using Open = std::function<std::unique_ptr<net::CallHandler>(net::ServerCall&, std::shared_ptr<CallAuth>)>;

  AuthGate(const Wiring& wiring, TokenProvider& tokens);

  // The handler that `open` makes, now or once it is certain that the call may be made, or one that refuses it.
  // `auth_enabled`: as far as this member knows; the group has the last word.
  std::unique_ptr<net::CallHandler> Pass(Rule rule, bool auth_enabled, net::ServerCall& call, Open open);
  std::shared_ptr<CallAuth> Identify(const net::ServerCall& call) const;  // null: nobody

 private:
  class PendingWrites;

  const Wiring& wiring_;
  TokenProvider& tokens_;
  const std::shared_ptr<PendingWrites> pending_writes_;
};

}  // namespace quorate::frontend::etcd
