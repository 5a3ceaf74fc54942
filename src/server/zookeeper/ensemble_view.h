// Roster: the cluster's members as ZooKeeper's servers. It keeps /zookeeper/config true, and enters the observer that
// zoo.cfg names.
//
// Owned by Port. Thread rule: the home reactor's thread.
//
// Invariants:
//  1. The member table says who belongs. The znode only adds what that has no place for: numbers and further ports.
//  2. Clients follow the client addresses in the znode. So none is guessed, and a member corrects its own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "node/config/zookeeper/ensemble_settings.h"
#include "server/zookeeper/port.h"

namespace quorate::server::zookeeper {

class EnsembleView {
 public:
  struct Servers {
    ServerLines lines;
    std::map<ServerId, ReplicaId> members;  // of each line

    std::optional<ServerId> IdOf(ReplicaId member) const;
  };
  struct PublishedConfig {
    std::string text;  // without the version
    ServerLines lines;
    Revision version = 0, mzxid = 0;
  };

  explicit EnsembleView(const Port::Context& context);
  ~EnsembleView() { context_.executor.Cancel(timer_); }

  // The members now, by these lines where one fits, else by the znode's, else by the file's.
  Servers CurrentServers(const ServerLines& preferred = {}) const;
  PublishedConfig ReadPublished() const;
  ServerId OwnId() const;
  bool IsStandalone() const;
  std::uint64_t LeaderUptimeNs() const;

  // With the server's own rights. `done` is not called when this is gone; a refusal is a Status too.
  void Propose(coord::CommandBody body, std::function<void(const Result<coord::CommandOutcome>&)> done);

 private:
  void Tick();
  std::optional<coord::CommandBody> NextUpdate();
  std::optional<coord::AddMember> FindMissingObserver(const Servers& servers) const;
  bool FixOwnClientAddress(const Servers& servers, ServerLines* lines) const;

  const Port::Context& context_;
  const EnsembleSettings& settings_;
  env::TimerId timer_ = 0;
  std::uint64_t last_non_leader_ns_ = 0;  // when it last did not lead
  std::uint64_t rewrite_after_ns_ = 0;    // till then a difference may be a reconfig that is under way
  std::uint64_t next_poll_ns_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server::zookeeper
