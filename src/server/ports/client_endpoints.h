// ClientEndpoints owns everything that a node exposes to clients and operators: the ports, the frontends and worker
// threads behind them, the metrics and the health report.
//
// Runs on the main thread. The public methods are declared in lifecycle order: startup, serving, shutdown.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>

#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/scoped_timer.h"
#include "frontend/etcd/auth/jwt.h"
#include "frontend/etcd/etcd_frontend.h"
#include "monitor/health/health_reporter.h"
#include "monitor/metrics/backup_recorder.h"
#include "monitor/metrics/leader_count.h"
#include "monitor/metrics/peer_times.h"
#include "monitor/metrics/recovery_report.h"
#include "monitor/metrics/traffic_meter.h"
#include "net/server/listener.h"
#include "node/process/descriptors.h"
#include "requests/request_gate.h"
#include "server/console/console.h"
#include "server/consul/port.h"
#include "server/credentials/credential_service.h"
#include "server/history/history_service.h"
#include "server/ports/access_monitor.h"
#include "server/ports/admin.h"
#include "server/ports/admin_socket.h"
#include "server/ports/front.h"
#include "server/ports/probe_port.h"
#include "server/reactors/reactors.h"
#include "server/routing/space_endpoints.h"
#include "server/routing/space_router.h"
#include "server/services/cross_space_service.h"
#include "server/services/old_site_fencer.h"
#include "server/services/space_node.h"
#include "server/traffic/top_service.h"
#include "server/traffic/traffic_settings.h"
#include "server/zookeeper/port.h"
#include "sql/service/drivers_process.h"

namespace quorate::server {

class ClientEndpoints {
 public:
  struct Dependencies {  // Everything referenced here must outlive ClientEndpoints.
    host::GroupHost& host;
    SpaceNode& spaces;
    const OldSiteFencer& old_site;
    env::TcpTransport& transport;
    const MemberReplacer& replacer;
    host::NodeServices node;
    std::function<bool()> is_disk_full;
    JournalThread* journal = nullptr;  // Null with --journal off.
  };

  ClientEndpoints(const ServeConfig& config, std::size_t workers, const DescriptorPlan& descriptors,
                  env::AsioExecutor& executor, net::Reactor& reactor)
      : config_(config), workers_(workers), descriptors_(descriptors), executor_(executor), reactor_(reactor) {
    reactor_.gate = &gate_;
  }

  // Reads the token keys and the listed keys, and checks that the --databases file is readable.
  Status LoadFlagFiles();
  // Binds the etcd, admin and metrics ports. Until Open, the admin and metrics ports answer probes with the text given
  // to SetStartupStatus, and the etcd port accepts no connection.
  Status Bind();
  void SetStartupStatus(const std::string& status) { fronts_.admin.Say(status); }
  // Starts the frontends and worker threads, opens the remaining ports, and begins to accept clients.
  Status Open(Dependencies deps);
  // Opens the client ports, unless they are open or the serving state forbids it. Until then, at most four-letter
  // words, probes and the admin socket are served. Open calls this; call it again when the node's state has become
  // kServing.
  Status AdmitClients();
  // Returns the listener that receives peer messages ahead of the system group.
  env::TransportListener& listener() { return health_reporter_->listener(); }
  // Starts the SQL database drivers, if any database is configured.
  Status StartDrivers();
  void LogServing() const;

  Reactors& reactors() { return *reactors_; }
  void Poll(std::uint64_t now);  // Call about every 100 ms.
  void OnMemberJoining(const HostPort& peer);
  std::vector<std::string> Problems() const { return space_endpoints_->Problems(); }

  // Stops accepting clients on all ports, and calls `done` once their requests are answered, or at `deadline_ns`.
  // Requests that wait indefinitely, such as watches, are ended at once. The metrics port keeps answering probes.
  void Drain(std::uint64_t deadline_ns, std::function<void()> done);
  void StopChildProcesses();
  void Close();  // Requires that reactors().Stop() was called.

 private:
  Status Bind(const std::vector<ClientAddress>& addresses, const char* flag, const net::ServerLimits& limits,
              net::HttpService* http, net::GrpcService* grpc, std::unique_ptr<net::Listener>* out,
              const std::shared_ptr<env::TlsContext>& tls = nullptr);
  bool IsDrained() const;
  void AwaitDrained(std::uint64_t deadline_ns, std::function<void()> done);
  void StartFrontends();
  Status OpenZooKeeper();
  Status OpenConsul();
  PortConnections ConnectionsOfPorts() const;
  void StartHealthReporter();
  void FillCapacity(health::HealthReport* report) const;
  void FillDiskState(health::HealthReport* report) const;
  void StartConsole(const frontend::etcd::Options& options);
  void OpenAdminSocket(const frontend::etcd::Options& options);
  void StartBackups();
  void TickTraffic();
  std::shared_ptr<RequestCounters> NewCounters(ClientProtocol protocol);  // For a frontend of `default`.
  MetricsSources MakeMetricsSources();
  const coord::ServingRules& serving_rules() const { return coord::RulesOf(deps_->host.backend().serving_state()); }
  coord::Machine& machine() const { return deps_->host.machine(); }

  const ServeConfig& config_;
  const std::size_t workers_;
  const DescriptorPlan descriptors_;
  env::AsioExecutor& executor_;
  net::Reactor& reactor_;
  env::PosixClock clock_;
  env::OsRandom random_;
  requests::NodeContext requests_{clock_, config_.slow_request_ns, config_.slow_apply_ns,
                                  config_.journal.has_value() && config_.journal->all_writes};
  requests::RequestGate gate_{requests_, executor_};
  std::optional<TopService> top_service_;
  std::optional<HistoryService> history_service_;
  std::optional<TrafficSettings> traffic_settings_;
  std::optional<KeyListKeeper> key_list_;
  std::optional<CredentialService> credentials_;
  std::optional<Dependencies> deps_;
  bool ports_are_open_ = false;  // They stay open until Drain. To close them earlier, the node restarts.
  std::optional<CrossSpaceService> cross_space_service_;
  LeaderCount leaders_;
  PeerTimes peer_times_;
  TrafficMeter traffic_{clock_.MonotonicNs()};
  env::ScopedTimer traffic_timer_{executor_};
  env::ScopedTimer drain_timer_{executor_};
  std::int64_t backup_wall_ns_ = 0;
  std::optional<BackupRecorder> backend_;  // The frontends reach the system group through this wrapper.
  std::shared_ptr<const frontend::etcd::JwtKeys> jwt_keys_;
  std::unique_ptr<frontend::etcd::EtcdFrontend> frontend_;
  std::shared_ptr<env::TlsContext> client_tls_;
  SpaceCas space_cas_;
  std::unique_ptr<SpaceEndpoints> space_endpoints_;
  std::optional<SpaceRouter> space_router_;
  std::optional<RecoveryReport> recovery_;
  std::optional<AccessMonitor> access_;
  std::optional<health::HealthReporter> health_reporter_;
  Front refusal_notice_;  // Stands in for the client port behind the admin port.
  std::unique_ptr<Admin> admin_;
  std::optional<console::Console> console_;
  std::optional<ChildProcess> drivers_;
  std::optional<ChildProcess> backups_;
  std::optional<ProbePort> probes_;
  struct {
    Front etcd;
    Front admin;
    Front probes;
  } fronts_;
  std::unique_ptr<net::Listener> etcd_listener_;
  std::unique_ptr<net::Listener> admin_listener_;
  std::unique_ptr<net::Listener> probe_listener_;
  std::optional<AdminSocket> admin_socket_;
  std::optional<AdminSocket> drivers_socket_;  // For quorate-drivers, which has one connection for each space.
  std::unique_ptr<zookeeper::Port> zookeeper_;
  std::unique_ptr<consul::Port> consul_;
  std::optional<consul::AgentMonitor> agent_monitor_;  // A leader without a Consul port still monitors the agents.
  std::optional<Reactors> reactors_;                   // Declared last, so that the worker threads stop first.
};

}  // namespace quorate::server
