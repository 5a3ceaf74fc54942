// EnsembleView presents the cluster's members as ZooKeeper servers. On the leader, it also keeps /zookeeper/config in
// sync with the member table. If --initial-cluster defines the voters, it adds the observers that the server lines
// list. It runs on the main thread.
//
// Invariants:
// 1. The member table defines the membership. The znode only adds what the table cannot store: server ids, election
//    ports and client addresses.
// 2. Clients connect to the client addresses in the znode. So an address is never guessed, and each member corrects its
//    own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/lifetime_guard.h"
#include "node/config/zookeeper/ensemble_settings.h"
#include "server/zookeeper/port.h"

namespace quorate::server::zookeeper {

// Returns the member id that derives from a server's line, or a random id if that one is or was in use.
ReplicaId UnusedMemberId(ServerId id, const env::HostPort& quorum, const ServeConfig& config,
                         const coord::Machine& machine, env::Random& random);

class EnsembleView {
 public:
  struct Servers {
    ServerLines lines;
    std::map<ServerId, ReplicaId> members;  // The member for each line.

    std::optional<ServerId> IdOf(ReplicaId member) const;
  };
  // The content of /zookeeper/config.
  struct PublishedConfig {
    std::string text;  // Without the version line.
    ServerLines lines;
    Revision version = 0, mzxid = 0;
  };

  explicit EnsembleView(const Port::Context& context);
  ~EnsembleView() { context_.executor.Cancel(timer_); }

  // Returns a server line for each current member. The details come from a matching line in `preferred`, or else in the
  // znode, or else in zoo.cfg.
  Servers CurrentServers(const ServerLines& preferred = {}) const;
  static PublishedConfig ReadPublished(coord::Machine& machine);
  PublishedConfig ReadPublished() const { return ReadPublished(context_.host.machine()); }
  ServerId OwnId() const;
  bool IsStandalone() const;
  std::uint64_t LeaderUptimeNs() const;

  // Proposes a command with the server's own permissions. If the state machine rejects the command, `done` gets that
  // error as its status. `done` is not called after this object is destroyed.
  void Propose(coord::CommandBody body, std::optional<coord::Origin> origin,
               std::function<void(const Result<coord::CommandOutcome>&)> done);

 private:
  void Tick();
  std::optional<coord::CommandBody> NextUpdate();
  std::optional<coord::AddMember> FindMissingObserver(const Servers& servers) const;
  bool FixOwnClientAddress(const Servers& servers, ServerLines* lines) const;

  const Port::Context& context_;
  const EnsembleSettings& settings_;
  env::TimerId timer_ = 0;
  std::uint64_t last_non_leader_ns_ = 0;  // The last time that this member was not the leader.
  std::uint64_t rewrite_after_ns_ = 0;    // Until then, a mismatch may be due to a reconfig in flight.
  std::uint64_t next_poll_ns_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::zookeeper
