// Room: one space on one reactor: its etcd frontend, and the calls that are open in it. Those that come before the
// lobby has answered wait here.
//
// Owned by Doors. Thread rule: that reactor's thread. It has no thread and no timer.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "frontend/etcd/etcd_frontend.h"
#include "server/routing/lobby.h"
#include "worker/edge_backend.h"

namespace quorate::server::spaces {

class SpaceFrontend {
 public:
  // Of the reactor; at home null and 0.
  SpaceFrontend(edge::Window* window, std::size_t reactor) : window_(window), reactor_(reactor) {}
  ~SpaceFrontend();

  // One of the two. `like` is the wiring of default's frontend, with this space's name; no lease: it is default.
  void Furnish(frontend::etcd::Wiring like, std::shared_ptr<SpaceRegistry::Lease> lease);
  // Ends all calls that cannot have written with `why`. The other calls go on, so that they get their real outcome.
  void Clear(const Status& why);
  // Call this at each sweep after Clear. After a few sweeps, the remaining calls end with an unknown outcome.
  void EndOverdueCalls();

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done);

  bool furnished() const { return frontend_ != nullptr; }
  bool deleted() const { return lease_ != nullptr && lease_->deleted; }
  int Age();         // for how many calls of this in a row nobody was in it
  bool Dismantle();  // false: not yet

 private:
  class Visit;
  struct Page {
    net::HttpRequest request;
    std::function<void(net::HttpResponse)> done;
  };

  void DrawToSpace(net::ServerCall& call);

  edge::Window* const window_;
  const std::size_t reactor_;
  std::shared_ptr<SpaceRegistry::Lease> lease_;
  std::shared_ptr<edge::WorkerBackend> worker_backend_;
  std::unique_ptr<frontend::etcd::EtcdFrontend> frontend_;
  std::vector<Visit*> visits_;
  std::vector<Page> waiting_pages_;
  std::size_t pages_ = 0;  // that the frontend has yet to answer
  std::uint64_t calls_ = 0;
  int age_ = 0;
  int sweeps_since_clear_ = 0;
};

}  // namespace quorate::server::spaces
