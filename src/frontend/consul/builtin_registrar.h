// BuiltinRegistrar creates the records that exist without any client registering them: this member's node, its "consul"
// service and serfHealth check, and the built-in ACL policy and tokens. It runs on the main thread.
//
// A member's serfHealth check always passes, so that sessions and services created through the member survive its
// failure. Instead, the leader reports an unreachable member by adding a critical check to that member's "consul"
// service.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/consul/group_client.h"

namespace quorate::frontend::consul {

inline constexpr char kConsulService[] = "consul";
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
