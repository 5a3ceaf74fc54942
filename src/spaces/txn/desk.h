// Desk: how the parts of fleet/txn reach spaces and clocks, and what they know together.
//
// Owned by Transactions. Thread rule: the home thread. No callback is called once it is gone, so whatever is under way
// may refer to it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "coord/txn/messages.h"
#include "coord/txn/texts.h"
#include "spaces/replicas/site.h"
#include "spaces/txn/transactions.h"
#include "txn/sql/limit_timers.h"

namespace quorate::fleet::across {

using namespace coord::across;

inline constexpr std::uint64_t kMs = 1'000'000;
inline constexpr std::uint64_t kRequestTimeoutNs = 2'000 * kMs;  // with one request to one space

using Replied = std::function<void(const Result<std::string>&)>;

class TransactionContext {
 public:
  TransactionContext(SpaceContext& of_node, coord::Spaces& spaces) : space_context(of_node), spaces_(spaces) {}

  void Propose(GroupId group, const coord::RequestContext& context, coord::Command command, Replied done);
  void Barrier(GroupId group, std::uint64_t deadline_ns, Done done);
  using Read = std::function<void(const Result<coord::Answer>&)>;
  void ReadLocally(GroupId group, const coord::RequestContext& context, coord::Query query, Read done);
  void ReadLatest(GroupId group, const coord::RequestContext& context, coord::Query query, Read done);
  void After(std::uint64_t delay_ns, std::function<void()> task);  // 0: in this turn of the loop
  // `work` for 0 to count - 1, some at a time; `done` with the first failure, when all have ended.
  void ForEach(std::size_t count, std::function<void(std::size_t, Done)> work, Done done);
  void LetGoOfUnused();
  bool MayHaveUsers(GroupId group) { return BackendOf(group).cluster().auth_enabled; }  // as far as this node knows

  coord::RequestContext AsServer() const { return {now_ns() + kRequestTimeoutNs, coord::ServerIdentity()}; }
  std::uint64_t now_ns() const { return space_context.now_ns(); }
  std::uint64_t wall_ms() const { return static_cast<std::uint64_t>(space_context.node.clock.WallNs()) / kMs; }
  std::string NameOf(GroupId group) const;
  AttemptId NewAttempt() { return {space_context.self, space_context.node.log.incarnation(), ++attempts_}; }

  SpaceContext& space_context;
  TransactionCounts counts;
  txn::LimitTimers limits;        // of transactions with databases
  std::set<AttemptId> undecided;  // this node's own
  std::set<GroupId> silent;       // at the last request: no keys are held for them until they have answered again

 private:
  struct Used {
    std::shared_ptr<coord::Backend> backend;
    bool lately = true;
  };
  coord::Backend& BackendOf(GroupId group);
  template <class Task>
  auto WhileThere(Task task);

  coord::Spaces& spaces_;
  std::map<GroupId, Used> used_;
  std::uint64_t let_go_at_ns_ = 0;
  std::uint64_t attempts_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

// Whether it is the way to the space that has failed.
bool IsSilence(const Status& status);
bool IsDeleted(const Status& status);
Status InSpace(const Status& status, const std::string& name);

Result<std::string> BytesOf(const Result<coord::Answer>& answer);
// What cannot be read was executed all the same.
template <class Message>
Result<Message> MessageIn(const Result<std::string>& reply) {
  RETURN_IF_ERROR(reply.status());
  std::optional<Message> message = Decode<Message>(*reply);
  if (!message) return coord::errors::AnotherExecuted();
  return *std::move(message);
}

}  // namespace quorate::fleet::across
