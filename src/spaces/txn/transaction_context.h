// TransactionContext gives the components in spaces/txn access to spaces, timers and clocks, and holds their shared
// state.
//
// Runs on the main thread. It runs no callback after its destruction, so callbacks may safely capture a reference to
// it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/lifetime_guard.h"
#include "base/time_units.h"
#include "coord/txn/errors.h"
#include "coord/txn/messages.h"
#include "spaces/replicas/space_context.h"
#include "spaces/txn/transaction_manager.h"
#include "txn/sql/limit_timers.h"

namespace quorate::spaces::cross_space {

using namespace coord::cross_space;

inline constexpr std::uint64_t kRequestTimeoutNs = 2 * kSecond;  // For one request to one space.

using ReplyCallback = std::function<void(const Result<std::string>&)>;

class TransactionContext {
 public:
  TransactionContext(SpaceContext& node_context, coord::SpaceProvider& spaces)
      : space_context(node_context), spaces_(spaces) {}

  void Propose(GroupId group, const coord::RequestContext& request_context, coord::Command command, ReplyCallback done);
  void ReadBarrier(GroupId group, std::uint64_t deadline_ns, Done done);
  using ReadCallback = std::function<void(const Result<coord::Answer>&)>;
  // Reads without a read barrier, so the result may be stale.
  void ReadLocally(GroupId group, const coord::RequestContext& request_context, coord::Query query, ReadCallback done);
  // Reads after a read barrier.
  void ReadLatest(GroupId group, const coord::RequestContext& request_context, coord::Query query, ReadCallback done);
  void After(std::uint64_t delay_ns, std::function<void()> task);  // A delay of 0 posts the task.
  // Runs `work` for 0 to count - 1 with limited concurrency. When all have finished, calls `done` with the first error.
  void ForEach(std::size_t count, std::function<void(std::size_t, Done)> work, Done done);
  void ReleaseUnusedBackends();
  bool MayRequireAuth(GroupId group) { return BackendOf(group).cluster().auth_enabled; }  // May be stale.

  coord::RequestContext ServerRequestContext() const { return {now_ns() + kRequestTimeoutNs, coord::ServerIdentity()}; }
  std::uint64_t now_ns() const { return space_context.now_ns(); }
  std::uint64_t wall_ms() const { return static_cast<std::uint64_t>(space_context.node.clock.WallNs()) / kMillisecond; }
  std::string SpaceName(GroupId group) const;
  AttemptId NewAttempt() { return {space_context.self, space_context.node.log.incarnation(), ++attempts_}; }

  SpaceContext& space_context;
  TransactionCounts counts;
  txn::LimitTimers limit_timers;           // For transactions with SQL databases.
  std::set<AttemptId> undecided_attempts;  // Those that this node coordinates.
  // Spaces whose last Prepare got no reply. A new attempt takes no locks until such a space has passed a read barrier.
  std::set<GroupId> unreachable_spaces;

 private:
  struct CachedBackend {
    std::shared_ptr<coord::Backend> backend;
    bool recently_used = true;
  };
  coord::Backend& BackendOf(GroupId group);

  coord::SpaceProvider& spaces_;
  std::map<GroupId, CachedBackend> backends_;
  std::uint64_t next_release_ns_ = 0;
  std::uint64_t attempts_ = 0;
  LifetimeGuard lifetime_;
};

// Whether the error says that the space could not be reached, rather than that it rejected the request.
bool IsUnreachable(const Status& status);
bool IsDeleted(const Status& status);
Status WithSpaceName(const Status& status, const std::string& name);

Result<std::string> ReplyBytes(const Result<coord::Answer>& answer);
// A reply that cannot be decoded yields an error for which coord::MayHaveHappened is true.
template <class Message>
Result<Message> DecodeReply(const Result<std::string>& reply) {
  RETURN_IF_ERROR(reply.status());
  std::optional<Message> message = Decode<Message>(*reply);
  if (!message) return coord::errors::AnotherExecuted();
  return *std::move(message);
}

}  // namespace quorate::spaces::cross_space
