#include "server/ports/client_endpoints.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "monitor/metrics/exposition.h"
#include "node/config/exposure.h"
#include "node/config/secrets.h"
#include "node/process/cores.h"
#include "server/ports/http_policy.h"
#include "server/routing/connection_relay.h"

namespace quorate::server {
namespace {

constexpr std::size_t kEnvelopeBytes = 512 << 10;  // etcd's allowance for message overhead.
constexpr std::uint64_t kDrainPollNs = 5 * kMillisecond;

// Returns limits that admit a request of `bytes`, even when it is sent as JSON with base64 values.
net::ServerLimits ServerLimitsFor(std::size_t bytes, std::uint64_t memory_limit_bytes) {
  net::ServerLimits limits;
  limits.max_message_bytes = bytes + kEnvelopeBytes;
  limits.max_unfinished_message_bytes = std::max(limits.max_unfinished_message_bytes, 2 * limits.max_message_bytes);
  limits.http1_body_bytes = std::max(limits.http1_body_bytes, 2 * limits.max_message_bytes);

  limits.total_output_bytes = BufferBytesMax(memory_limit_bytes, limits.total_output_bytes);
  limits.connection_output_bytes = std::min(limits.connection_output_bytes, limits.total_output_bytes / 4);
  limits.total_unfinished_message_bytes =
      std::max(BufferBytesMax(memory_limit_bytes, limits.total_unfinished_message_bytes), limits.http1_body_bytes);
  return limits;
}

Status PrefixWithFlag(const std::string& flag, const Status& status) {
  return {status.code(), "--" + flag + ": " + status.message()};
}

}  // namespace

Status ClientEndpoints::LoadFlagFiles() {
  ASSIGN_OR_RETURN(jwt_keys_, ReadTokenKeys(config_));
  RETURN_IF_ERROR(CheckSeparateCas(config_));
  if (config_.listed_keys) key_list_.emplace(config_);
  return CheckDatabases(config_);
}

Status ClientEndpoints::Bind() {
  if (config_.require_auth) {
    for (Front* front : {&fronts_.etcd, &fronts_.admin, &fronts_.probes}) front->HideNamesInMetrics();
  }
  net::ServerLimits limits = ServerLimitsFor(config_.max_request_bytes, config_.memory_limit_bytes);
  limits.max_connections = ConnectionsOfPorts().etcd;
  limits.connections_kept = config_.main_thread_connections;
  limits.max_streams_per_connection = config_.max_streams;
  limits.ping_min_interval_ns = config_.ping_min_interval_ns;
  limits.http_filter = EtcdPortFilter(config_);
  limits.browsers = BrowserPolicyOf(config_);
  ASSIGN_OR_RETURN(std::shared_ptr<env::TlsContext> tls, OpenTls("", config_.etcd_tls));
  RETURN_IF_ERROR(Bind(config_.listen_etcd, "listen-etcd", limits, &fronts_.etcd, &fronts_.etcd, &etcd_listener_,
                       space_cas_.ForServerNames(config_.space_domains, tls)));
  if (!etcd_listener_)
    // For the spaces' ports.
    etcd_listener_ = std::make_unique<net::Listener>(reactor_, limits, &fronts_.etcd, &fronts_.etcd);
  client_tls_ = tls;
  limits.max_connections = descriptors_.admin_connections;
  limits.http_filter = AdminPortFilter(config_);
  std::vector<ClientAddress> admin;
  if (config_.listen_admin.port != 0) admin.push_back({config_.listen_admin});
  RETURN_IF_ERROR(Bind(admin, "listen-admin", limits, &fronts_.admin, nullptr, &admin_listener_));
  if (admin_listener_) admin_listener_->Accept();
  limits.http_filter = nullptr;  // As in etcd, the metrics port answers probes under any host name.
  RETURN_IF_ERROR(
      Bind(config_.listen_metrics, "listen-metrics-urls", limits, &fronts_.probes, nullptr, &probe_listener_, tls));
  if (probe_listener_) probe_listener_->Accept();
  return Status::Ok();
}

Status ClientEndpoints::Open(Dependencies deps) {
  deps_.emplace(std::move(deps));
  requests_.queue.SetElectionTimeout(config_.election_ns);
  requests_.queue.SetMemoryLimit(config_.memory_limit_bytes);
  top_service_.emplace(deps_->spaces.calls(), deps_->spaces.manager(), requests_);
  history_service_.emplace(deps_->spaces.calls(), deps_->spaces.manager(), deps_->journal);
  traffic_settings_.emplace(deps_->spaces.calls(), config_.name, deps_->spaces.manager(), requests_.queue);
  if (key_list_) key_list_->Start(deps_->spaces.manager().context());
  credentials_.emplace(
      deps_->spaces.calls(), config_, deps_->spaces.manager(), key_list_ ? &*key_list_ : nullptr,
      CredentialTokens::Hooks{
          .consul_urls = [this](const std::string& space) { return space_endpoints_->ConsulUrlsOf(space); },
          .backend_of = [this](GroupId group) { return deps_->spaces.backends().Find(group); }});
  StartFrontends();
  if (serving_rules().serves_operators) RETURN_IF_ERROR(OpenZooKeeper());
  return AdmitClients();
}

Status ClientEndpoints::AdmitClients() {
  if (ports_are_open_ || !serving_rules().opens_ports) return Status::Ok();
  ports_are_open_ = true;
  refusal_notice_.Become(nullptr, *space_router_);
  etcd_listener_->Accept();
  RETURN_IF_ERROR(OpenConsul());
  return space_endpoints_->Open();
}

Status ClientEndpoints::StartDrivers() {
  if (config_.databases.empty() || !serving_rules().serves_operators) return Status::Ok();
  const std::string path = std::filesystem::absolute(config_.data_dir) / "drivers.sock";
  if (const Status opened = drivers_socket_->OpenAt(path); !opened.ok())
    return {opened.code(), "--databases: " + opened.message()};
  drivers_.emplace(executor_, DriversProcessOptions({"--databases", config_.databases, "--endpoints",
                                                     std::string(env::kSocketFileScheme) + path, "--name", config_.name,
                                                     "--all-spaces"}));
  recovery_->ExpectRecovery([this] { return drivers_ ? drivers_->problem() : ""; });
  return Status::Ok();
}

void ClientEndpoints::StartBackups() {
  const BackupSchedule& plan = config_.backups;
  backups_.emplace(executor_,
                   ChildProcess::Options{
                       .command = {OwnExecutablePath(), "snapshot", "save", "--for-node", std::to_string(::getpid()),
                                   "--all-spaces", "--data-dir", config_.data_dir, "--to", plan.directory, "--every",
                                   std::to_string(plan.interval_seconds), "--keep", std::to_string(plan.keep_count),
                                   "--max-size", std::to_string(plan.bytes_max), "--keep-deleted", "7d"},
                       .name = "quorate snapshot save",
                       .topic = "backups",
                       .consequence = "this node takes no backups",
                       .reports_progress = true});
}

void ClientEndpoints::LogServing() const {
  if (!ports_are_open_) return;
  LogInfo("member " + config_.name + " is serving" + DescribePorts(config_));
  if (workers_ > 0) {
    LogInfo("worker threads (--reactors): " + std::to_string(workers_) +
            "; usable cores: " + std::to_string(UsableCores()));
  }
  if (descriptors_.client_connections < net::ServerLimits{}.max_connections) {
    LogInfo("at most " + std::to_string(descriptors_.client_connections) +
            " client connections: the limit of open files (ulimit -n) allows no more");
  }
}

void ClientEndpoints::Poll(std::uint64_t now) {
  reactors_->Poll(now);
  top_service_->Tick();
  history_service_->Tick();
  traffic_settings_->Tick();
  credentials_->Tick();
  const bool can_back_up =
      serving_rules().state == coord::ServingState::kServing && deps_->host.catch_up_state().caught_up();
  if (!backups_ && !config_.backups.directory.empty() && can_back_up) StartBackups();
  access_->Poll(now);
  health_reporter_->Poll(now);
  leaders_.See(deps_->host.group().leadership().leader.value_or(ReplicaId()));
  peer_times_.Look(now, deps_->transport);
  if (ports_are_open_ && serving_rules().opens_ports) space_endpoints_->Tick();
}

void ClientEndpoints::OnMemberJoining(const HostPort& peer) {
  if (zookeeper_) zookeeper_->RecordJoinRequest(peer);
}

void ClientEndpoints::Drain(std::uint64_t deadline_ns, std::function<void()> done) {
  if (ports_are_open_) {
    etcd_listener_->Drain();
  } else {
    etcd_listener_->Close();  // Drain() would serve the queued connections.
  }
  if (admin_listener_) admin_listener_->Drain();
  if (zookeeper_) zookeeper_->Drain();
  if (consul_) consul_->Drain();
  space_endpoints_->services().Drain();
  space_endpoints_->relay().Drain();
  deps_->spaces.backends().Drain();
  AwaitDrained(deadline_ns, std::move(done));
}

bool ClientEndpoints::IsDrained() const {
  return etcd_listener_->open_connections() == 0 && (!admin_listener_ || admin_listener_->open_connections() == 0) &&
         (!zookeeper_ || zookeeper_->drained()) && (!consul_ || consul_->drained()) &&
         space_endpoints_->services().drained() && space_endpoints_->relay().drained() &&
         deps_->spaces.backends().drained();
}

void ClientEndpoints::AwaitDrained(std::uint64_t deadline_ns, std::function<void()> done) {
  if (IsDrained()) return done();
  if (clock_.MonotonicNs() >= deadline_ns) {
    LogWarn("--drain-timeout has passed: closing the connections that still have open requests");
    return done();
  }
  drain_timer_.Set(kDrainPollNs, [this, deadline_ns, done = std::move(done)] { AwaitDrained(deadline_ns, done); });
}

void ClientEndpoints::StopChildProcesses() {
  if (drivers_) drivers_->Stop();
  if (backups_) backups_->Stop();
}

void ClientEndpoints::Close() {
  etcd_listener_->Close();
  if (admin_listener_) admin_listener_->Close();
  if (probe_listener_) probe_listener_->Close();
  admin_socket_->Close();
  zookeeper_.reset();
  space_endpoints_->services().SetDefaultAgentMonitor(nullptr);
  agent_monitor_.reset();
  consul_.reset();
  drivers_.reset();
  backups_.reset();
  if (drivers_socket_) drivers_socket_->Close();
}

void ClientEndpoints::StartFrontends() {
  frontend::etcd::Options frontend_options;
  frontend_options.election_timeout_ns = std::max(frontend_options.election_timeout_ns, config_.election_ns);
  frontend_options.server_version = config_.etcd_version;
  frontend_options.max_learners = config_.max_learners;
  frontend_options.quota_bytes = config_.quota_bytes;
  frontend_options.max_request_bytes = config_.max_request_bytes;
  frontend_options.max_txn_operations = config_.max_txn_operations;
  frontend_options.progress_interval_ns = config_.watch_progress_interval_ns;
  frontend_options.max_staleness_ns = config_.max_staleness.etcd_ns;
  frontend_options.auth.bcrypt_cost = config_.bcrypt_cost;
  frontend_options.auth.token_ttl_ms = config_.auth_token_ttl_ms;
  // A stream reports a name only with --client-cert-auth, or if a space's own CA verified the certificate.
  frontend_options.auth.certificate_names = config_.etcd_tls.enabled();
  frontend_options.auth.required = config_.require_auth;
  frontend_options.auth.protection =
      std::make_shared<std::atomic<frontend::etcd::SpaceProtection>>(ProtectionOfDefault(config_, machine().spaces()));
  frontend_options.auth.backup_secret_file = config_.backup_secret_file;
  frontend_options.auth.jwt = std::move(jwt_keys_);
  frontend_options.node = &deps_->spaces.calls();
  cross_space_service_.emplace(deps_->spaces.calls(), deps_->spaces.manager(), deps_->spaces.backends(),
                               deps_->spaces.transactions(), frontend_options);
  const auto record_backup = [this] { backup_wall_ns_ = clock_.WallNs(); };
  backend_.emplace(
      deps_->host.backend(), [this] { return machine().spaces().all().empty(); }, record_backup);
  deps_->spaces.backups().SetFullBackupCallback(record_backup);
  frontend_options.requests = NewCounters(ClientProtocol::kEtcd);
  TickTraffic();
  frontend_ = std::make_unique<frontend::etcd::EtcdFrontend>(*backend_, executor_, random_, frontend_options);
  space_endpoints_ =
      SpaceEndpoints::Make({config_, deps_->spaces.manager(), deps_->spaces.backends(), reactor_, *etcd_listener_,
                            client_tls_, traffic_, space_cas_, frontend_options.auth.protection});
  space_router_.emplace(*frontend_, frontend::etcd::Wiring{*backend_, executor_, random_, frontend_options},
                        space_endpoints_->registry(), nullptr, 0);
  const bool has_port = !config_.listen_etcd.empty() || !config_.listen_spaces.empty();
  reactors_.emplace(*backend_, executor_, has_port ? etcd_listener_.get() : nullptr);
  deps_->host.backend().SetWatchBackpressure([this] { return reactors_->HasEventBacklog(); });
  recovery_.emplace(RecoveryReport::MakeLocalReader(machine()));
  recovery_->IncludeSpaces([this] { return deps_->spaces.ledgers().Problems(); });
  access_.emplace(config_, deps_->host, deps_->spaces.manager());
  StartHealthReporter();
  admin_ = std::make_unique<Admin>(
      MakeMetricsSources(),
      StatusSources{config_, deps_->host.backend(), traffic_, *health_reporter_, *recovery_,
                    [this] { return deps_->spaces.overview().Findings(); }, clock_.MonotonicNs()},
      deps_->spaces.overview(), refusal_notice_);
  if (!serving_rules().opens_ports) refusal_notice_.Say(std::string(serving_rules().reason));
  frontend_->ServeMetrics([this] {
    const bool by_name = config_.require_auth || !machine().auth().enabled();
    return RenderMetrics(MakeMetricsSources()) + deps_->spaces.overview().Metrics(by_name) + traffic_.Metrics(by_name);
  });
  const Front::Count count = [this](std::function<void()> done) { reactors_->CollectMetrics(std::move(done)); };
  fronts_.etcd.Become(&*space_router_, *space_router_, count);
  fronts_.admin.Become(nullptr, *admin_, count);
  StartConsole(frontend_options);
  OpenAdminSocket(frontend_options);
  probes_.emplace(*frontend_);
  fronts_.probes.Become(nullptr, *probes_, count);
  reactors_->Start(workers_, fronts_.etcd, space_endpoints_->registry(), frontend_options, requests_);
  using enum net::StreamOffloader::Policy;
  reactors_->OffloadStreams(reactor_, config_.main_thread_connections == 0 ? kAlways : kWhenBusy);
  deps_->spaces.backends().SetWorkers(reactors_->WorkerExecutors());
  // Such a member will never serve, so its clients must fail over instead of waiting in the listen queue.
  if (!serving_rules().serves_operators) etcd_listener_->Close();
}

PortConnections ClientEndpoints::ConnectionsOfPorts() const {
  return DivideConnections(descriptors_, config_.zookeeper != nullptr, consul::Port::IsEnabled(config_));
}

Status ClientEndpoints::OpenZooKeeper() {
  if (!config_.zookeeper) return Status::Ok();
  Result<std::unique_ptr<zookeeper::Port>> port =
      zookeeper::Port::Open({config_, deps_->host, *backend_, reactor_, executor_, clock_, random_,
                             ConnectionsOfPorts().zookeeper, NewCounters(ClientProtocol::kZooKeeper)});
  if (!port.ok()) return PrefixWithFlag("listen-zookeeper", port.status());
  zookeeper_ = *std::move(port);
  return Status::Ok();
}

Status ClientEndpoints::OpenConsul() {
  SpaceServices& services = space_endpoints_->services();
  const consul::AgentMonitor::Sender send_heartbeats = services.leader_relay().SenderFor(coord::kSystemGroup);
  if (!consul::Port::IsEnabled(config_)) {
    agent_monitor_.emplace(frontend::consul::ApiContext{*backend_, machine().consul(), executor_, clock_, random_},
                           send_heartbeats);
    services.SetDefaultAgentMonitor(&*agent_monitor_);
    return Status::Ok();
  }
  consul::Port::Context context{config_,
                                deps_->host,
                                *backend_,
                                reactor_,
                                executor_,
                                clock_,
                                random_,
                                ConnectionsOfPorts().consul,
                                NewCounters(ClientProtocol::kConsul)};
  context.send_heartbeats = send_heartbeats;
  context.transfer_leadership = std::bind_front(&SpaceServices::TransferLeadership, &services);
  ASSIGN_OR_RETURN(consul_, consul::Port::Open(context));
  services.SetDefaultAgentMonitor(&consul_->agent_monitor());
  return Status::Ok();
}

void ClientEndpoints::TickTraffic() {
  traffic_timer_.Set(traffic_.Tick(clock_.MonotonicNs()), [this] { TickTraffic(); });
}

std::shared_ptr<RequestCounters> ClientEndpoints::NewCounters(ClientProtocol protocol) {
  return traffic_.NewCounters(coord::kSystemGroup, coord::kDefaultSpace, protocol);
}

void ClientEndpoints::StartConsole(const frontend::etcd::Options& options) {
  const auto status = [this](const std::optional<std::string>& space, console::JsonCallback done) {
    reactors_->CollectMetrics([this, space, done = std::move(done)] {
      const Result<std::string> document = admin_->StatusDocument(space);
      if (!document.ok()) return done(document.status());
      done(R"({"status":)" + *document + R"(,"vitals":)" + health::EncodeHealthReports(health_reporter_->AllReports()) +
           "}");
    });
  };
  console_.emplace(console::Console::Dependencies{config_,
                                                  *space_endpoints_,
                                                  {*backend_, executor_, random_, options},
                                                  machine().znodes(),
                                                  [this] { return consul_.get(); },
                                                  status,
                                                  gate_});
}

void ClientEndpoints::OpenAdminSocket(const frontend::etcd::Options& options) {
  AdminSocket::Dependencies socket{reactor_,
                                   etcd_listener_->limits(),
                                   {*backend_, executor_, random_, options},
                                   space_endpoints_->registry(),
                                   fronts_.admin,
                                   serving_rules().serves_operators};
  if (config_.uses_etcd_flags) socket.kind = AdminSocketPath::Kind::kAbstract;
  admin_socket_.emplace(config_.data_dir, socket);
  socket.connections_max += coord::kSpacesMax;
  if (!config_.databases.empty()) drivers_socket_.emplace(config_.data_dir, socket);
  admin_socket_->Open();
}

void ClientEndpoints::FillDiskState(health::HealthReport* report) const {
  const spaces::DiskState& state = deps_->spaces.manager().disk_state();
  report->disk_full = deps_->is_disk_full();
  report->sync_in_flight_ms = report->disk_full ? 0 : NsToMs(state.log_stalled_ns());
  report->degradation = {.reason = std::string(spaces::NameOf(state.reason())),
                         .description = std::string(spaces::DescriptionOf(state.reason())),
                         .recovering = state.stage() == replica::DiskStage::kRecovering,
                         .stepped_aside = coord::HasSteppedAside(serving_rules().state),
                         .serving_state = std::string(serving_rules().name),
                         .serving_reason = std::string(serving_rules().reason)};
  FillCapacity(report);
  if (deps_->journal == nullptr) return;
  report->journal_bytes = static_cast<std::int64_t>(deps_->journal->stats().bytes);
  report->journal_dropped = static_cast<std::int64_t>(deps_->journal->stats().dropped_lines);
  report->journal_problem = deps_->journal->problem();
}

void ClientEndpoints::FillCapacity(health::HealthReport* report) const {
  constexpr std::size_t kConsumersMax = 5;
  const spaces::CapacityMonitor& capacity = deps_->spaces.manager().capacity();
  report->disk_reserve_reached = capacity.lacks_disk_space();
  report->refuses_growth =
      !deps_->host.backend().growth_guard().CheckVoters(deps_->host.group().membership(), deps_->host.machine()).ok();

  health::Memory& memory = report->memory;
  memory.limit_bytes = static_cast<std::int64_t>(capacity.memory().limit_bytes);
  memory.threshold_bytes = static_cast<std::int64_t>(MemoryThresholdBytes(capacity.memory().limit_bytes));
  memory.used_bytes = static_cast<std::int64_t>(capacity.memory().used_bytes);
  memory.is_full = capacity.lacks_memory();
  memory.paused_spaces = static_cast<std::int64_t>(capacity.paused_groups());
  if (!memory.IsNearlyFull()) return;
  for (const spaces::CapacityMonitor::Consumer& consumer : capacity.LargestConsumers(kConsumersMax))
    memory.consumers.push_back({consumer.space, consumer.model, static_cast<std::int64_t>(consumer.bytes)});
}

void ClientEndpoints::StartHealthReporter() {
  health_reporter_.emplace(health::HealthReporter::Sources{
      config_, deps_->host.group(), deps_->host.backend(), deps_->transport, deps_->node.transport, deps_->replacer,
      deps_->node.disk, clock_, *reactors_, backup_wall_ns_, *recovery_, descriptors_.client_connections,
      [this](health::HealthReport* report) { FillDiskState(report); }, [this] { return Problems(); },
      [this] { return deps_->spaces.integrity().Report(); }, access_->report(),
      [this](health::HealthReport* report) { space_endpoints_->services().FillConsulState(consul_.get(), report); },
      [this] { return deps_->old_site.Report(); }});
  fronts_.admin.ServeVitals([this] {
    access_->Refresh(clock_.MonotonicNs());
    return health::EncodeHealthReports(health_reporter_->AllReports());
  });
  fronts_.etcd.ServeVitals([this] {
    access_->Refresh(clock_.MonotonicNs());
    // With --require-auth, only a caller with a certificate gets here.
    return health::EncodeHealthReports(config_.require_auth ? health_reporter_->AllReports()
                                                            : health_reporter_->AllReportsForClients());
  });
}

MetricsSources ClientEndpoints::MakeMetricsSources() {
  return {config_.self,
          deps_->host.group(),
          deps_->host.feature_level(),
          deps_->transport,
          deps_->node.log,
          machine(),
          config_.quota_bytes,
          [this] { return leaders_.count(); },
          peer_times_,
          *frontend_,
          *recovery_,
          *reactors_,
          [this] { return health_reporter_->LocalReport(); },
          [this] {
            Exposition cross_space;
            cross_space_service_->AddMetrics(&cross_space);
            cross_space.Gauge("quorate_access_warnings",
                              "Groups of spaces in which one port of this member exposes what another protects.",
                              access_->warnings());
            return cross_space.Take() + (zookeeper_ ? zookeeper_->Metrics() : "") +
                   (consul_ ? consul_->Metrics() : "") + space_endpoints_->Metrics();
          }};
}

// Creates a listener and binds `addresses`, but does not accept yet. Leaves `out` unchanged if there is no address.
Status ClientEndpoints::Bind(const std::vector<ClientAddress>& addresses, const char* flag,
                             const net::ServerLimits& limits, net::HttpService* http, net::GrpcService* grpc,
                             std::unique_ptr<net::Listener>* out, const std::shared_ptr<env::TlsContext>& tls) {
  if (addresses.empty()) return Status::Ok();
  *out = std::make_unique<net::Listener>(reactor_, limits, grpc, http);
  for (const ClientAddress& address : addresses) {
    const Result<std::uint16_t> port =
        (*out)->Bind(address.host_port.host, address.host_port.port, address.tls ? tls : nullptr);
    if (!port.ok()) return PrefixWithFlag(flag, port.status());
  }
  return Status::Ok();
}

}  // namespace quorate::server
