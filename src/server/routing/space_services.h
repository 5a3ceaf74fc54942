// Residents: ZooKeeper's and Consul's services over the copies of this node. They read a copy's state directly, so they
// are where it is, and have no sockets of their own.
//
// Owned by Entrances. Thread rule: the home thread.
// Invariant: a service lives only while its space's backend asks the copy here: a barrier that another copy had passed
// would say nothing of this one. Its clients lose their connections when it ends, and keep their sessions.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "net/stream.h"
#include "server/consul/port.h"
#include "server/zookeeper/port.h"
#include "spaces/manager/space_manager.h"
#include "spaces/space_backends.h"

namespace quorate::server {

class SpaceServices {
 public:
  SpaceServices(const ServeConfig& config, spaces::SpaceManager& manager, spaces::SpaceBackends& backends,
                net::Reactor& reactor, std::size_t connections_max);

  // The stream is closed unless the space is served from here. `subject`: of the client's certificate.
  void Serve(GroupId group, coord::SpacePort::Wire protocol, std::unique_ptr<net::Stream> stream,
             const std::string& subject);
  consul::Port* GetOrStartConsul(GroupId group);  // null: it is not served from here
  void OnRouteChanged(GroupId group);             // its route may have changed
  void Sweep();                                   // at the table, and at who is still needed

 private:
  struct Services {
    std::shared_ptr<const void> main_thread_pin;  // the copy is not lent
    std::shared_ptr<coord::Backend> backend;
    std::unique_ptr<zookeeper::Port> zookeeper = nullptr;
    std::unique_ptr<consul::Port> consul = nullptr;
  };

  bool IsServedLocally(GroupId group) const;
  Services* Open(GroupId group);
  std::set<ReplicaId> LinkedNodes() const;
  std::vector<coord::MemberInfo> ReplicaNodes(GroupId group) const;

  const ServeConfig config_;  // without what is default's alone
  spaces::SpaceManager& manager_;
  spaces::SpaceContext& context_ = manager_.context();
  spaces::SpaceBackends& backends_;
  net::Reactor& reactor_;
  const std::size_t connections_max_;
  std::map<GroupId, Services> services_;
};

}  // namespace quorate::server
