// SpaceFrontend holds the etcd frontend of one space on one thread, and tracks its open RPCs. Requests that arrive
// before SpaceRegistry has resolved the space's name are queued here.
//
// Not thread-safe: it runs on the thread of its SpaceRouter. It has no timer, and relies on the router's periodic
// sweep.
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
  // `window` and `reactor` are the worker's send window and number. On the main thread they are null and 0.
  SpaceFrontend(worker::SendWindow* window, std::size_t reactor) : window_(window), reactor_(reactor) {}
  ~SpaceFrontend();

  // Creates the frontend and replays the queued requests. `wiring` is that of the `default` frontend, but with this
  // space's name. A null `handle` means that the space is `default`.
  void Init(frontend::etcd::Wiring wiring, std::shared_ptr<SpaceRegistry::Handle> handle);
  // Fails all calls that cannot have written with `error`. The other calls go on, so that they get their real outcome.
  void CancelCalls(const Status& error);
  // Call this at each sweep after CancelCalls. After a few sweeps, the remaining calls end with an unknown outcome.
  void EndOverdueCalls();

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call);
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done);

  bool initialized() const { return frontend_ != nullptr; }
  bool deleted() const { return handle_ != nullptr && handle_->deleted; }
  // Call this once per sweep. Returns the number of consecutive sweeps without any request.
  int UpdateIdleSweeps();
  // Destroys the frontend. Returns false if the worker backend is still busy, in which case the caller tries again
  // later.
  bool TryShutDown();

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
  std::uint64_t calls_opened_ = 0;
  std::vector<QueuedHttpRequest> queued_http_requests_;
  std::size_t http_in_flight_ = 0;  // HTTP requests that the frontend has not answered yet.
  std::uint64_t call_count_ = 0;
  int idle_sweeps_ = 0;
  int sweeps_since_cancel_ = 0;
};

}  // namespace quorate::server
