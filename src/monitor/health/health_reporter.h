// HealthReporter builds this member's health report, sends it to the peers every second, and keeps the peers' latest
// reports. The reports feed /vitals, /metrics and the status page.
//
// It runs on the main thread. After construction it never waits for the disk on that thread, so a member can still
// report that its disk hangs.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "env/disk.h"
#include "env/posix/tcp_transport.h"
#include "host/group_backend.h"
#include "lifecycle/member_replacer.h"
#include "monitor/health/lag_tracker.h"
#include "monitor/health/report_exchange.h"
#include "monitor/metrics/recovery_report.h"
#include "monitor/metrics/thread_counters.h"
#include "node/config/config.h"
#include "replica/group.h"

namespace quorate::server::health {

class HealthReporter {
 public:
  struct Sources {
    const ServeConfig& config;
    replica::Group& group;
    host::GroupBackend& backend;
    const env::TcpTransport& transport;
    env::Transport& links;  // The transport as the group sees it. Reports are sent through it.
    const MemberReplacer& replacer;
    env::Disk& disk;
    const env::Clock& clock;
    ThreadCounters& reactors;
    const std::int64_t& backup_wall_ns;  // When a client last saved a backup from this node; 0 if never.
    RecoveryReport& recovery;
    std::size_t connections_max = 0;
    std::function<void(HealthReport*)> fill_disk_state;  // Sets the fields about the disk, memory and journal.
    std::function<std::vector<std::string>()> port_problems;
    std::function<Integrity()> integrity;
    const AccessReport& access;
    std::function<void(HealthReport*)> fill_consul_state;
    std::function<OldSite()> old_site;
  };

  explicit HealthReporter(Sources sources);
  // Returns the listener to register with the transport instead of the group. It forwards all other traffic to the
  // group.
  env::TransportListener& listener() { return exchange_; }
  // Call periodically. Samples and broadcasts once a second, and also broadcasts when the leader or the number of links
  // has changed.
  void Poll(std::uint64_t now_ns);

  HealthReport LocalReport() const;
  // Returns the local report, followed by the reports of the peers that are not silent.
  std::vector<HealthReport> AllReports() const;
  // Like AllReports(), but redacted if authentication is enabled. Use this on the client port.
  std::vector<HealthReport> AllReportsForClients() const;

 private:
  struct HostProbe;
  struct SyncTotals {
    std::int64_t count = 0;
    double seconds = 0;
  };

  void SampleMetrics(std::uint64_t now_ns);
  void StartHostProbe();
  std::vector<MemberStatus> MemberStatuses() const;
  bool IsReachable(ReplicaId peer) const;
  std::int64_t SecondsSince(std::optional<std::uint64_t> since_ns) const;

  const Sources sources_;
  const std::uint64_t start_ns_;
  const std::shared_ptr<HostProbe> probe_;
  ReportExchange exchange_;
  LagTracker lag_;
  std::deque<SyncTotals> syncs_{SyncTotals()};  // Cumulative totals, one per second of the last minute.
  std::uint64_t next_sample_ns_ = 0;
  std::pair<ReplicaId, std::uint64_t> last_broadcast_state_;  // The leader and the number of open links.
  std::optional<std::uint64_t> leaderless_since_ns_;
  std::optional<std::uint64_t> mixed_versions_since_ns_;
  std::int64_t backup_ms_ = 0;  // The newest backup time that a peer has reported.
};

}  // namespace quorate::server::health
