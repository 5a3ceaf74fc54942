// AdminSocket serves etcd's gRPC API and the admin port's pages on a Unix socket in the data directory. It lets an
// operator administer a member that has no etcd port, such as one that runs from a zoo.cfg.
//
// Only the user that runs the member, and root, may connect. The file's mode says so, and each connection's user is
// checked too, because that mode can be changed. These users can read and replace all files of the member anyway, so
// their calls are those of the user `root` in every space, and need no password or certificate.
//
// Runs on the main thread. The caller must hold the lock of the data directory.
#pragma once

#include <memory>
#include <string>

#include "frontend/etcd/etcd_frontend.h"
#include "net/server/listener.h"
#include "node/directory/admin_socket_path.h"
#include "server/routing/space_router.h"

namespace quorate::net {
class Acceptor;
}  // namespace quorate::net

namespace quorate::server {

class AdminSocket {
 public:
  struct Dependencies {
    net::Reactor& reactor;
    net::ServerLimits limits;       // Those of the etcd port.
    frontend::etcd::Wiring wiring;  // That of the frontend of `default`.
    SpaceRegistry& registry;
    net::HttpService& pages;
    bool serves_grpc = true;
    std::size_t connections_max = 16;
    AdminSocketPath::Kind kind = AdminSocketPath::Kind::kFile;
  };

  AdminSocket(const std::string& data_dir, const Dependencies& deps);
  ~AdminSocket();

  // Replaces the socket of an earlier process, if there is one. A failure is only logged, because some file systems
  // cannot hold a socket, and the member can serve without one.
  void Open();
  // Listens at `path` instead, for a child process. The child cannot use the short form of a long path.
  Status OpenAt(const std::string& path);
  void Close();  // Removes the socket, and ends the open calls.

 private:
  const std::string data_dir_;
  const AdminSocketPath path_;
  net::Reactor& reactor_;
  const frontend::etcd::Wiring wiring_;
  frontend::etcd::EtcdFrontend frontend_;
  SpaceRouter router_;
  net::Listener listener_;
  std::shared_ptr<net::Acceptor> acceptor_;
};

}  // namespace quorate::server
