// Entrances: all by which a node's clients reach its spaces, wired; but for the Doors, of which each reactor has its
// own.
//
// Made by Node. Thread rule: the home thread. It is destroyed after all Doors, and before the fleet.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "net/server/listener.h"
#include "node/config/config.h"
#include "server/routing/space_registry.h"
#include "spaces/space_backends.h"

namespace quorate::server {

class SpaceEndpoints {
 public:
  struct Dependencies {
    const ServeConfig& config;
    spaces::SpaceManager& manager;
    spaces::SpaceBackends& backends;
    net::Reactor& reactor;
    net::Listener& listener;  // of etcd's port
    std::shared_ptr<env::TlsContext> tls;
  };

  static std::unique_ptr<SpaceEndpoints> Make(const Dependencies& deps);
  virtual ~SpaceEndpoints() = default;

  virtual SpaceRegistry& registry() = 0;
  virtual Status Open() = 0;  // once the listener accepts, and the node's own ports are taken
  virtual void Tick() = 0;    // with the chores
  virtual std::vector<std::string> Problems() const = 0;
  virtual std::string Metrics() const = 0;
};

}  // namespace quorate::server
