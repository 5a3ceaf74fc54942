// GroupClient gives the Consul API access to its Raft group: the local state, read barriers and proposals. It
// translates failures into Consul's error messages.
//
// It runs on the main thread. A callback never runs inside the call that registered it, and never after the GroupClient
// has been destroyed.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/lifetime_guard.h"
#include "base/result.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/operations.h"
#include "coord/origin.h"
#include "env/clock.h"
#include "env/executor.h"
#include "env/random.h"
#include "frontend/consul/options.h"
#include "requests/request_counters.h"

namespace quorate::coord {
class Backend;
}

namespace quorate::frontend::consul {

Status NoClusterLeader();

struct Member {
  ReplicaId id;
  std::string name, host;
  std::uint16_t port = 0;  // The peer port.
  bool voter = true;       // Consensus counts the member's vote.
  bool alive = true;       // As seen from the local member.
  bool staging = false;    // The member becomes a voter once it has caught up.
};

// Names the queues of LongReads (long_reads.h). Reads that evaluate regular expressions use kPatterns.
enum class RenderQueue : std::uint8_t { kPlain, kPatterns };

class SignatureVerifier;

// The dependencies of the API. All of them must outlive it.
struct ApiContext {
  coord::Backend& backend;
  ChangeFeed& feed;
  env::Executor& executor;
  const env::Clock& clock;
  env::Random& random;
  std::function<std::vector<Member>()> members = [] { return std::vector<Member>(); };
  std::function<std::string()> metrics = [] { return std::string(); };  // In Prometheus's text format.
  // Runs a task on the queue's background thread. The simulator has no threads, and runs the task at once.
  std::function<void(RenderQueue, std::function<void()>)> run_in_background = [](RenderQueue, const auto& task) {
    task();
  };
  std::shared_ptr<RequestCounters> requests = nullptr;
  SignatureVerifier* signature_verifier = nullptr;  // Null in the simulator, where no login succeeds.
};

class GroupClient : public ApiContext {
 public:
  struct View {
    ReplicaId self, leader;  // `leader` is zero if no leader is known.
    std::uint64_t term = 0;
    Index index = 0;
  };
  using Done = std::function<void(const Result<Outcome>&)>;

  explicit GroupClient(ApiContext context) : ApiContext(std::move(context)) {}

  const Store& store() const { return feed.store(); }
  View view() const;
  void Barrier(std::function<void(const Status&)> done, std::uint64_t max_staleness_ns = 0);
  // Proposes `change`, and calls `done` with its outcome. If the leader is lost, the change is proposed again up to
  // `retries` times, so `retries` must be zero unless the change is safe to apply twice.
  void Write(coord::ChangeConsul change, const std::vector<Revision>& fences, int retries, Done done,
             std::optional<coord::Origin> origin = {});
  void RemoveMember(ReplicaId member, std::optional<coord::Origin> origin, std::function<void(const Status&)> done);
  // Runs `task` on the event loop after `delay_ns`, unless the GroupClient has been destroyed by then.
  void After(std::uint64_t delay_ns, std::function<void()> task);

 private:
  LifetimeGuard lifetime_;
};

}  // namespace quorate::frontend::consul
