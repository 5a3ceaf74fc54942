// Backends: every space, from this node. Each has one coord::Backend, which asks the copy here or passes on to a node
// that has one; and what other nodes pass on to this one is answered.
//
// Made by server/spaces and sim/fleet, before the router starts. Thread rule: the home thread. It is destroyed before
// the Fleet and after who holds one of its backends; what is under way then is not answered.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/accounts.h"
#include "coord/space/types.h"
#include "coord/spaces.h"

namespace quorate::fleet {

class Fleet;

class Backends final : public coord::Spaces {
 public:
  explicit Backends(Fleet& fleet);
  ~Backends() override;

  void Resolve(const std::string& name, std::function<void(Result<GroupId>)> done) override;
  std::shared_ptr<coord::Backend> Find(GroupId group) override;
  // The node whose copy a backend that is held asks now; 0: none.
  ReplicaId ServedBy(GroupId group) const;
  // The URLs at which a node leads to a space, for its member list. Without, that names none.
  using Addresses = std::function<std::vector<std::string>(const coord::Space&, const coord::MemberInfo& node)>;
  void NameAddressesBy(Addresses addresses);
  // `changed` is called when a backend's cluster() or its node may have, before the answers that would show it.
  void OnViews(std::function<void(GroupId)> changed);
  Accounts accounts() const;  // all are 0 when nobody asks or watches

 private:
  class Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace quorate::fleet
