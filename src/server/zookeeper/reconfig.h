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
#include "server/zookeeper/roster.h"

namespace quorate::server::zookeeper {

class Reconfig {
 public:
  using Request = frontend::zookeeper::Reconfiguration;
  using Code = coord::ZnodeCode;
  using Done = std::function<void(std::optional<Code>)>;

  Reconfig(const Port::Context& context, Roster& roster);
  ~Reconfig() { context_.executor.Cancel(timer_); }

  void Run(Request request, Done done);  // Hooks::reconfigure
  // Somebody asks to be let in. It counts for the quorum of a new configuration.
  void NoteJoiner(const env::HostPort& peer);

 private:
  // In this order, which the guards ask for: the cluster grows only while all its voters are there.
  enum class Phase : std::uint8_t { kDrop, kPromote, kAdd, kAddAbsent, kRemove, kLeave };
  struct Step {
    Phase phase = Phase::kDrop;
    ReplicaId member;
    coord::CommandBody command;
  };

  void Begin(const Request& request, const Done& done);
  Code Validate(const Request& request, const Roster::Published& published);
  bool IsThere(ServerId id, const ServerLine& line) const;
  bool CanGrow() const;
  ReplicaId NewMemberId(ServerId id, const ServerLine& line) const;
  void PlanSteps();
  bool IsApplied(const Step& step) const;
  void Proceed();
  void Finish(std::optional<Code> code);

  const Port::Context& context_;
  const EnsembleSettings& settings_;
  Roster& roster_;
  std::map<std::string, std::uint64_t> joiners_;  // until when each counts
  // Of the one that is under way:
  Done done_;
  Roster::Servers from_;
  ServerLines to_;
  std::vector<Step> steps_;
  std::uint64_t deadline_ns_ = 0;
  env::TimerId timer_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server::zookeeper
