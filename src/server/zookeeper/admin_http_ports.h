// HttpPorts: the two ports on which a ZooKeeper speaks HTTP: AdminServer's, and that of its Prometheus provider. As
// there, they ask nobody who they are; they show no znode's data.
//
// Owned by Port. Thread rule: the home reactor's thread.
#pragma once

#include <memory>
#include <vector>

#include "base/result.h"
#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

class AdminHttpPorts {
 public:
  AdminHttpPorts(const Port::Context& context, ServerInfo& info);
  ~AdminHttpPorts();

  Status Open();  // those that the settings ask for; it may be tried again

 private:
  class Endpoint;

  const Port::Context& context_;
  ServerInfo& info_;
  std::vector<std::unique_ptr<Endpoint>> endpoints_;
};

}  // namespace quorate::server::zookeeper
