// SimulatedApiServer is one Kubernetes API server as etcd sees it: a connection with one watch stream for each kind of
// resource, and unary calls. It checks what one watcher can check alone: the order of events, progress notifications,
// the contents of values, and the pages of a list. Use it on the reactor's thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "client/etcd_client.h"
#include "load/kubernetes_traffic.h"
#include "net/client/grpc_client.h"
#include "net/reactor.h"

namespace quorate::cli {

class SimulatedApiServer {
 public:
  struct Hooks {
    std::function<void()> connected;
    std::function<void(ResourceKind, Revision, const ObjectChange&)> changed;
    // The connection, a call or a watch has failed, or the server gave a wrong result (DATA_LOSS).
    std::function<void(const Status&)> failed;
  };

  SimulatedApiServer(net::Reactor& reactor, const KubernetesTraffic& traffic, Hooks hooks);
  ~SimulatedApiServer();

  void Connect(const client::Endpoint& endpoint);

  // Sends a request. `done` runs from the event loop, and only if the call succeeds.
  template <class Response>
  // NOLINTNEXTLINE(performance-unnecessary-value-param): The check misses the move in a template.
  void Call(std::string_view path, std::string request, std::function<void(const Response&)> done) {
    CallEncoded(path, std::move(request), [this, done = std::move(done)](std::string_view message) {
      Response response;
      if (Parse(message, &response)) done(response);
    });
  }
  std::size_t calls_in_flight() const { return calls_in_flight_; }

  // Starts to watch the changes after `revision`.
  void Watch(ResourceKind kind, Revision revision);
  void WatchIdle(const std::string& prefix, Revision revision);  // Any event of this watch is a wrong result.
  void RequestProgress();
  // Returns the revision up to which all watches have delivered their events.
  Revision watched_revision() const { return std::ranges::min(watched_revisions_); }

  struct ListResult {
    Revision revision = 0;
    std::uint64_t fingerprint = 0;  // The sum of ObjectFingerprint over all objects.
  };
  // Ends the watch of `kind`, lists all its objects in pages, and watches again from the revision of the list.
  void Relist(ResourceKind kind, std::int64_t page_keys, std::function<void(const ListResult&)> done);

 private:
  class UnaryCall;
  class WatchStream;
  class IdleStream;
  struct List;

  void CallEncoded(std::string_view path, std::string request, std::function<void(std::string_view)> done);
  bool Parse(std::string_view message, google::protobuf::MessageLite* response);
  net::ClientCall* StartWatch(const std::string& prefix, Revision revision, net::ClientCallHandler* stream);
  void ListPage(const std::shared_ptr<List>& list);
  void Fail(const Status& status);

  const KubernetesTraffic& traffic_;
  const Hooks hooks_;
  bool closing_ = false;
  std::size_t calls_in_flight_ = 0;
  std::array<Revision, kResourceKinds.size()> watched_revisions_ = {};
  std::array<WatchStream*, kResourceKinds.size()> watches_ = {};  // A stream deletes itself when its call ends.
  net::GrpcChannel channel_;                                      // Last, because its destructor ends the calls.
};

}  // namespace quorate::cli
