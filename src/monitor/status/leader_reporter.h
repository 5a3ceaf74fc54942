// LeaderReporter watches the group and the peer links, and reports the current leader and anything that keeps this
// member from serving. It writes to the log and to the service manager. LeaderLog composes the messages. It runs on the
// main thread, where Poll() must be called periodically.
#pragma once

#include <cstdint>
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
  std::vector<LeaderLog::Hooks::SilentVoter> SilentVoters() const;

  const ReplicaId self_;
  const replica::Group& group_;
  const host::GroupBackend& backend_;
  const env::TcpTransport& transport_;
  ServiceManager& manager_;
  bool ready_log_pending_;  // Log etcd's "ready" message once, because scripts wait for it.
  LeaderLog log_;
};

}  // namespace quorate::server
