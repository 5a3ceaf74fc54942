// Reconfig: ZooKeeper's `reconfig`, carried out on the member table by the member that was asked.
//
// Owned by Port. Thread rule: the home reactor's thread.
//
// It first writes /zookeeper/config, if that is still what it read: of two at once, one goes on. Then it changes one
// member at a time, under the guards of `quorate member`. If it ends half way, Roster makes the znode true again.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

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

  void Run(Request request, Done done);  // Hooks::reconfigure
  // Somebody asks to be let in. It counts for the quorum of a new configuration.
  void RecordJoinRequest(const env::HostPort& peer);

 private:
  // In this order, which the guards ask for: the cluster grows only while all its voters are there.
  enum class Phase : std::uint8_t { kRemoveInactive, kPromote, kAdd, kAddUnreachable, kRemoveVoter, kRemoveSelf };
  struct Step {
    Phase phase = Phase::kRemoveInactive;
    ReplicaId member;
    coord::CommandBody command;
  };

  void Begin(const Request& request, const Done& done);
  Code Validate(const Request& request, const EnsembleView::PublishedConfig& published);
  bool IsReachable(ServerId id, const ServerLine& line) const;
  bool CanGrow() const;
  ReplicaId NewMemberId(ServerId id, const ServerLine& line) const;
  void PlanSteps();
  bool IsApplied(const Step& step) const;
  void RunNextStep();
  void Finish(std::optional<Code> code);

  const Port::Context& context_;
  const EnsembleSettings& settings_;
  EnsembleView& ensemble_;
  std::map<std::string, std::uint64_t> joiners_;  // until when each counts
  // Of the one that is under way:
  Done done_;
  EnsembleView::Servers old_servers_;
  ServerLines new_servers_;
  std::vector<Step> steps_;
  std::uint64_t deadline_ns_ = 0;
  env::TimerId timer_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server::zookeeper
