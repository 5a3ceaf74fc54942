// Roster: what is in the state without any client having put it there: this member's node with the service "consul",
// and the built-in ACLs.
//
// Owned by Api. Thread rule: the group's executor thread. A member's serfHealth always passes, so that the sessions
// and services that were made through it outlive it. That it is down, the leader says by a check of its "consul".
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/consul/group_client.h"

namespace quorate::frontend::consul {

inline constexpr char kConsulService[] = "consul";
std::string NodeIdOf(std::string_view member);

class BuiltinRegistrar {
 public:
  BuiltinRegistrar(const Options& options, GroupClient& group) : options_(options), group_(group) {}

  bool registered() const { return registered_; }  // all was there once, since the start
  void Reconcile();                                // proposes what is missing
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
