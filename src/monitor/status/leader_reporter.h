// LeaderReport: tells the log and the service manager who leads, and what keeps this member from serving. It looks at
// the group and the links; LeaderLog has the words.
//
// Made by Node, whose housekeeping calls Look. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "env/posix/tcp_transport.h"
#include "host/group_backend.h"
#include "monitor/status/leader_log.h"
#include "node/config/config.h"
#include "node/process/service_manager.h"
#include "replica/group.h"

namespace quorate::server {

class LeaderReporter {
 public:
  LeaderReporter(const ServeConfig& config, const replica::Group& group, const host::GroupBackend& backend,
                 const env::TcpTransport& transport, ServiceManager& manager);
  void Poll(std::uint64_t now_ns);

 private:
  LeaderLog::View CurrentView() const;
  std::string NameOf(ReplicaId member) const;
  void UpdatePeerActivity(std::uint64_t now_ns);
  std::vector<LeaderLog::Hooks::SilentVoter> SilentVoters() const;

  const ReplicaId self_;
  const replica::Group& group_;
  const host::GroupBackend& backend_;
  const env::TcpTransport& transport_;
  ServiceManager& manager_;
  // While there is no leader: since when a peer has said nothing. Who is well takes part in elections.
  struct PeerActivity {
    std::uint64_t frames = 0;
    std::uint64_t at_ns = 0;
  };
  std::map<ReplicaId, PeerActivity> peer_activity_;
  std::uint64_t last_poll_ns_ = 0;
  bool ready_log_pending_;  // once, in the words that those wait for who start an etcd
  LeaderLog log_;
};

}  // namespace quorate::server
