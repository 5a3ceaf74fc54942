// SpaceBackends provides a coord::Backend for every space, whether or not this node has a replica of it. It also serves
// the requests that other nodes forward to this node (see forwarding/space_backend.h), and owns the SpaceScheduler.
//
// Runs on the main thread. Create it before the PeerRouter starts. Destroy it before the SpaceManager, and after all
// references to its backends are gone. Requests that are in flight at that point get no reply.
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
  // Returns a backend for use on the main thread. Each call to that backend pins the space to the main thread.
  std::shared_ptr<coord::Backend> Find(GroupId group) override;
  // A reference to a space that does not pin it. If the node has worker threads, the holder must call the backend
  // through a worker::WorkerBackend. Otherwise it may call the backend directly.
  struct Handle {
    std::shared_ptr<coord::Backend> backend;  // Keeps `fast_path` and `hub` alive.
    worker::FastPath& fast_path;
    worker::MainThreadHub* hub;  // Null if the node has no worker threads.
  };
  Handle OpenHandle(GroupId group);  // REQUIRES that `group` is not the system group.

  // Reclaims all spaces and replaces the set of worker threads. REQUIRES SpaceManagerOptions::has_workers, unless
  // `reactors` is empty.
  void SetWorkers(std::vector<env::Executor*> reactors);
  OffloadCounts offload_counts() const;

  // Returns the node to which this node routes the space's requests, or 0 if the space has no backend or no route.
  NodeId ServedBy(GroupId group) const;
  // Returns the URLs at which `node` serves a space. Without a resolver, the member list of a space has no client URLs.
  using AddressResolver = std::function<std::vector<std::string>(const coord::Space&, const coord::MemberInfo& node)>;
  void SetAddressResolver(AddressResolver resolver);
  // `on_change` is called whenever a backend's cluster() or ServedBy() may have changed, before any reply that reflects
  // the change. It is not called while the space is offloaded.
  void SetViewListener(std::function<void(GroupId)> on_change);
  // From now on, other nodes' requests are refused without effect, so those nodes send them to other replicas.
  void Drain();
  bool drained() const;       // No write is pending at a local replica. Interrupted reads are retried by their senders.
  Accounts accounts() const;  // All values are 0 if there is no request or watch.

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::spaces
