// BuiltinRegistrar creates the records that exist without any client registering them: this member's node, its "consul"
// service and serfHealth check, and the built-in ACL policy and tokens. It runs on the main thread.
//
// The leader reports an unreachable member at once by adding a critical check to that member's "consul" service. It is
// MemberMonitor (server/consul/liveness) that later fails the member's other services and ends its sessions.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/consul/group_client.h"

namespace quorate::frontend::consul {

inline constexpr char kConsulService[] = "consul";
// Followed by the id of an instance, this is the id of the check that fails the instance while its member is dead.
inline constexpr char kHostCheckPrefix[] = "_member_host:";
// Returns a Consul node id, a UUID, that is derived from the member's name.
std::string NodeIdOf(std::string_view member);

class BuiltinRegistrar {
 public:
  BuiltinRegistrar(const Options& options, GroupClient& group) : options_(options), group_(group) {}

  // Returns true once a reconciliation has succeeded.
  bool registered() const { return registered_; }
  // Proposes the records that are missing or out of date. Does nothing if a reconciliation is already running.
  void Reconcile();
  // Calls Reconcile, and runs `then` when the reconciliation has finished. `then` may run before this method returns.
  void WhenRegistered(std::function<void(const Status&)> then);

 private:
  void Reconcile(int attempts);
  void Finish(const Status& status);
  void AddLocalNode(const std::vector<Member>& members, Operations* missing) const;
  void AddAcls(Operations* missing) const;
  void AddPeerChanges(const std::vector<Member>& members, Operations* missing) const;

  const Options& options_;
  GroupClient& group_;
  bool registered_ = false, reconciling_ = false;
  std::vector<std::function<void(const Status&)>> waiters_;
};

}  // namespace quorate::frontend::consul
