// ReconfigHandler implements ZooKeeper's `reconfig` on top of the member table. It runs on the main thread of the
// member that received the request.
//
// It first writes the new configuration to /zookeeper/config, on the condition that the znode is unchanged. Of two
// concurrent requests, only one therefore proceeds. It then changes one member at a time, subject to the same safety
// checks as `quorate member`. If it stops partway, EnsembleView rewrites the znode to match the member table.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/lifetime_guard.h"
#include "frontend/zookeeper/options.h"
#include "server/zookeeper/ensemble_view.h"

namespace quorate::server::zookeeper {

class ReconfigHandler {
 public:
  using Request = frontend::zookeeper::ReconfigRequest;
  using Code = coord::ZnodeCode;
  using Done = std::function<void(std::optional<Code>)>;

  ReconfigHandler(const Port::Context& context, EnsembleView& ensemble);
  ~ReconfigHandler() { context_.executor.Cancel(timer_); }

  // Implements Hooks::reconfigure. Calls `done` with the result code, or with nullopt if the outcome is unknown.
  void Run(Request request, Done done) { Attempt(std::move(request), std::move(done), 1); }
  // Records that the node at `peer` has asked to join. For a short time, that node counts as reachable when the quorum
  // of a new configuration is checked.
  void RecordJoinRequest(const env::HostPort& peer);

 private:
  // Steps run in this order, because the safety checks let the cluster grow only while enough voters are reachable.
  enum class Phase : std::uint8_t { kRemoveInactive, kPromote, kAdd, kAddUnreachable, kRemoveVoter, kRemoveSelf };
  struct Step {
    Phase phase = Phase::kRemoveInactive;
    ReplicaId member;
    coord::CommandBody command;
  };

  void Attempt(Request request, Done done, int attempt);
  void Begin(const Request& request, const Done& done, int attempt);
  void RetryOrRefuse(const Request& request, const Done& done, int attempt, Code code);
  Code Validate(const Request& request, const EnsembleView::PublishedConfig& published);
  bool IsReachable(ServerId id, const ServerLine& line) const;
  bool IsDemoted(ServerId id) const;
  bool CanGrow() const;
  void PlanSteps();
  bool IsApplied(const Step& step) const;
  void RunNextStep();
  void Finish(std::optional<Code> code);

  const Port::Context& context_;
  const EnsembleSettings& settings_;
  EnsembleView& ensemble_;
  std::map<std::string, std::uint64_t> joiners_;  // Maps a peer address to the expiry of its join request.
  // The state of the request in flight.
  Done done_;
  coord::Origin origin_;
  EnsembleView::Servers old_servers_;
  ServerLines new_servers_;
  std::vector<Step> steps_;
  std::uint64_t deadline_ns_ = 0;
  env::TimerId timer_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::zookeeper
