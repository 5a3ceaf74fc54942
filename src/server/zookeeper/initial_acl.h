// InitialAcl implements the setting initialSaslUsers. It restricts the built-in znodes to those users, unless the ACL
// of the root has been set before. Bitnami's image does the same through zkCli.sh on its first start.
//
// The write requires version 0 of each ACL, so it succeeds at most once in the life of a cluster, however many members
// attempt it. Runs on the main thread.
#pragma once

#include <functional>

#include "base/lifetime_guard.h"
#include "server/zookeeper/port.h"

namespace quorate::server::zookeeper {

class InitialAcl {
 public:
  explicit InitialAcl(const Port::Context& context);
  ~InitialAcl() { context_.executor.Cancel(timer_); }

 private:
  void RetryLater();
  void Attempt();
  void Write(SessionId session);
  void Propose(coord::Command command, std::function<void()> on_applied);  // Calls RetryLater() after an error.

  const Port::Context& context_;
  env::TimerId timer_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::zookeeper
