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
#include "server/routing/space_registry.h"
#include "worker/worker_backend.h"

namespace quorate::server {

class SpaceFrontend {
 public:
  // Of the reactor; at home null and 0.
  SpaceFrontend(worker::SendWindow* window, std::size_t reactor) : window_(window), reactor_(reactor) {}
  ~SpaceFrontend();

  // One of the two. `like` is the wiring of default's frontend, with this space's name; no lease: it is default.
  void Init(frontend::etcd::Wiring wiring, std::shared_ptr<SpaceRegistry::Handle> handle);
  // Ends all calls that cannot have written with `why`. The other calls go on, so that they get their real outcome.
  void CancelCalls(const Status& error);
  // Call this at each sweep after Clear. After a few sweeps, the remaining calls end with an unknown outcome.
  void EndOverdueCalls();

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done);

  bool initialized() const { return frontend_ != nullptr; }
  bool deleted() const { return handle_ != nullptr && handle_->deleted; }
  int UpdateIdleSweeps();  // for how many calls of this in a row nobody was in it
  bool TryShutDown();      // false: not yet

 private:
  class TrackedCall;
  struct QueuedHttpRequest {
    net::HttpRequest request;
    std::function<void(net::HttpResponse)> done;
  };

  void PreferSpaceThread(net::ServerCall& call);

  worker::SendWindow* const window_;
  const std::size_t reactor_;
  std::shared_ptr<SpaceRegistry::Handle> handle_;
  std::shared_ptr<worker::WorkerBackend> worker_backend_;
  std::unique_ptr<frontend::etcd::EtcdFrontend> frontend_;
  std::vector<TrackedCall*> open_calls_;
  std::vector<QueuedHttpRequest> queued_http_requests_;
  std::size_t http_in_flight_ = 0;  // that the frontend has yet to answer
  std::uint64_t call_count_ = 0;
  int idle_sweeps_ = 0;
  int sweeps_since_cancel_ = 0;
};

}  // namespace quorate::server
