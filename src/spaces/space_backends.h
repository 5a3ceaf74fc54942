// Backends: every space, from this node. Each has one coord::Backend, which asks the copy here or passes on to a node
// that has one; and what other nodes pass on to this one is answered.
//
// Made by server/spaces and sim/fleet, before the router starts. Thread rule: the home thread. It is destroyed before
// the Fleet and after who holds one of its backends; what is under way then is not answered.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/accounts.h"
#include "coord/space/types.h"
#include "coord/space_provider.h"
#include "env/executor.h"
#include "spaces/offload/offload_policy.h"

namespace quorate::worker {
class MainThreadHub;
class FastPath;
}  // namespace quorate::worker

namespace quorate::spaces {

class SpaceManager;

class SpaceBackends final : public coord::SpaceProvider {
 public:
  explicit SpaceBackends(SpaceManager& manager);
  ~SpaceBackends() override;

  void Resolve(const std::string& name, std::function<void(Result<GroupId>)> done) override;
  std::shared_ptr<coord::Backend> Find(GroupId group) override;  // whose calls keep the space at home
  // For who asks through an worker::EdgeBackend, and so lets the space be lent; on a node without reactors, in place.
  struct Handle {
    std::shared_ptr<coord::Backend> backend;  // the others are there while it is held
    worker::FastPath& fast_path;
    worker::MainThreadHub* hub;  // null: there are no reactors
  };
  Handle OpenHandle(GroupId group);  // REQUIRES another than group 1

  // In the place of the former ones, from which all is recalled. REQUIRES FleetOptions::has_reactors, or none.
  void SetWorkers(std::vector<env::Executor*> reactors);
  OffloadCounts offload_counts() const;

  // The node whose copy a backend that is held asks now; 0: none.
  ReplicaId ServedBy(GroupId group) const;
  // The URLs at which a node leads to a space, for its member list. Without, that names none.
  using AddressResolver = std::function<std::vector<std::string>(const coord::Space&, const coord::MemberInfo& node)>;
  void SetAddressResolver(AddressResolver resolver);
  // `changed` is called when a backend's cluster() or its node may have, before the answers that would show it; not
  // while the space is lent.
  void SetViewListener(std::function<void(GroupId)> on_change);
  Accounts accounts() const;  // all are 0 when nobody asks or watches

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::spaces
