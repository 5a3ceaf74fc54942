// Group: the replicated state as the API reaches it, with failures in Consul's words.
//
// Owned by Api. Thread rule: the group's executor thread. Nobody is called back from inside a call, nor once this is
// destroyed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/operations.h"
#include "env/clock.h"
#include "env/executor.h"
#include "env/random.h"
#include "frontend/consul/options.h"

namespace quorate::coord {
class Backend;
}

namespace quorate::frontend::consul {

struct Member {
  ReplicaId id;
  std::string name, host;
  std::uint16_t port = 0;  // for the other members
  bool voter = true;
  bool alive = true;  // as this member sees it
};

// The queues of long reads (long_reads.h).
enum class RenderQueue : std::uint8_t { kPlain, kPatterns };

// All of it outlives the API.
struct ApiContext {
  coord::Backend& backend;
  ChangeFeed& feed;
  env::Executor& executor;
  const env::Clock& clock;
  env::Random& random;
  std::function<std::vector<Member>()> members = [] { return std::vector<Member>(); };
  std::function<std::string()> metrics = [] { return std::string(); };  // in Prometheus's format
  // Runs a task on the lane's own thread. The simulator has no threads, and runs the task at once.
  std::function<void(RenderQueue, std::function<void()>)> run_in_background = [](RenderQueue, const auto& task) {
    task();
  };
};

class GroupClient : public ApiContext {
 public:
  struct View {
    ReplicaId self, leader;  // 0: none is known
    std::uint64_t term = 0;
    Index index = 0;
  };
  using Done = std::function<void(const Result<Outcome>&)>;

  explicit GroupClient(ApiContext context) : ApiContext(std::move(context)) {}

  const Store& store() const { return feed.store(); }
  View view() const;
  void Barrier(std::function<void(const Status&)> done);
  // `repeats`: how often it is proposed again when the leader is lost; for what may happen twice.
  void Write(coord::ChangeConsul change, const std::vector<Revision>& fences, int retries, Done done);
  void RemoveMember(ReplicaId member, std::function<void(const Status&)> done);
  void After(std::uint64_t delay_ns, std::function<void()> task);

 private:
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::frontend::consul
