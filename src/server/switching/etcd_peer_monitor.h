// EtcdPeerMonitor finds the members of a switched cluster that still run etcd. It logs them, and tells the transport,
// so that `quorate doctor` and the status page show them.
//
// Runs on the main thread. The probes run on another thread.
#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <vector>

#include "env/posix/tcp_transport.h"
#include "node/config/config.h"

namespace quorate::server::switching {

// Returns true if an etcd answers on the peer address. `tls` may be null. Blocks for up to a second. Any thread.
bool RunsEtcd(const HostPort& peer, const std::shared_ptr<env::TlsContext>& tls);

class EtcdPeerMonitor {
 public:
  EtcdPeerMonitor(env::TcpTransport& transport, std::shared_ptr<env::TlsContext> tls)
      : transport_(transport), tls_(std::move(tls)) {}

  // Call periodically. `unmet` are the members that have never connected to this one.
  void Tick(std::uint64_t now_ns, const std::vector<Member>& unmet);

 private:
  void Report(const std::vector<Member>& running_etcd);

  env::TcpTransport& transport_;
  const std::shared_ptr<env::TlsContext> tls_;
  std::uint64_t next_probe_ns_ = 0;
  std::vector<Member> running_etcd_;
  std::future<std::vector<Member>> probe_;
};

}  // namespace quorate::server::switching
