#include "server/node_instance.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "backup/etcd/download.h"
#include "base/log.h"
#include "coord/cluster/history.h"
#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "env/posix/tcp_transport.h"
#include "host/group_host.h"
#include "lifecycle/lineage.h"
#include "lifecycle/node_membership.h"
#include "monitor/health/host_probes.h"
#include "monitor/status/leader_reporter.h"
#include "net/reactor.h"
#include "node/config/secrets.h"
#include "node/config/zookeeper/settings.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/keyspace.h"
#include "node/directory/log_location.h"
#include "node/directory/sealed_file.h"
#include "node/directory/start_reserve.h"
#include "node/membership/join.h"
#include "node/membership/peer_url_updater.h"
#include "node/process/cores.h"
#include "node/process/descriptors.h"
#include "node/process/init_process.h"
#include "node/process/memory_limit.h"
#include "replica/snapshot_directory.h"
#include "server/history/journal_thread.h"
#include "server/ports/client_endpoints.h"
#include "server/ports/startup_probe_server.h"
#include "server/services/etcd_layout.h"
#include "server/services/old_site_fencer.h"
#include "server/services/replacement_wait.h"
#include "server/services/space_node.h"
#include "server/switching/etcd_peer_monitor.h"
#include "server/switching/in_place_switch.h"
#include "server/zookeeper/empty_server_ports.h"
#include "server/zookeeper/join_detection.h"
#include "server/zookeeper/server_list_watcher.h"
#include "store/engine_rocksdb/rocks_engine.h"
#include "wal/log.h"
#include "wal/recovery.h"
#include "wal/segment_jobs.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kRequestNs = 5'000'000'000;   // besides two elections, which may fall into it
constexpr std::uint64_t kLeaveAfterNs = 500'000'000;  // time for the last answers to go out
constexpr std::uint64_t kEngineCacheShare = 16;       // of --memory
constexpr std::uint64_t kReleaseStepsOfKeeping = 4;   // the log is released in steps of a quarter of what it keeps
constexpr std::uint64_t kLongestOpeningNs = std::uint64_t{365} * 86'400 * 1'000'000'000;
constexpr std::uint64_t kAnswerShare = 4;   // of --memory, to one read
constexpr std::uint64_t kStagingShare = 4;  // of --memory, to the entries that a Zab follower buffers
constexpr std::uint64_t kAnswerBytesMin = 64 << 20;
constexpr std::uint64_t kLeapBelow = 1024;  // by how much more than one a start may raise the incarnation
constexpr std::uint64_t kRefillReservesNs = 30 * kSecond;
constexpr std::size_t kRefusedJoinsMax = 16;          // In one turn. The others ask again.
constexpr std::uint64_t kQueuedBytesMax = 384 << 20;  // that wait for the log, of all groups
constexpr std::uint64_t kProgressNs = 1'000'000'000;
constexpr std::uint64_t kWayBackNs = std::uint64_t{86'400} * 1'000'000'000;  // to the former build, after an upgrade

// Start scripts such as Bitnami's wait for one of these two messages of etcd. On the second one they delete the data
// directory, as they do on "cluster ID mismatch" and on the level "fatal", which therefore must never be logged.
constexpr const char* kEtcdLinkUp = "established TCP streaming connection with remote peer";
constexpr const char* kEtcdRemoved = "the member has been permanently removed from the cluster";

std::string CutShortMarker() {
  return "wal/" + std::string(wal::kCutShortName);
}

std::function<VolumeSpace()> VolumeProbeOf(const std::string& directory) {
  return [directory] {
    const health::DiskSpace space = health::DiskSpaceAt(directory);
    return VolumeSpace{static_cast<std::uint64_t>(space.free_bytes), static_cast<std::uint64_t>(space.size_bytes)};
  };
}

NodeIdentity IdentityOf(const ServeConfig& config) {
  NodeIdentity identity{config.name, config.self, config.cluster, config.token, config.protocol};
  identity.is_founder = std::ranges::count(config.initial_voters, config.self) != 0;
  if (OriginOf(config.token) == ServeFlags().cluster_token) identity.other_token = config.flag_token;
  return identity;
}

class NodeInstanceImpl final : public NodeInstance {
 public:
  explicit NodeInstanceImpl(NodeProcess& process)
      : process_(process),
        config_(process.config),
        edges_(config_.worker_threads.value_or(WorkerThreadsFor(UsableCores()))),
        descriptors_(PlanDescriptors(RaiseDescriptorLimit(), edges_)),
        reactor_(executor_.context(), net::Reactor::SystemCalls::kShared) {}

  void Perform(NodeAction action) override {
    if (const Status performed = TryPerform(action); !performed.ok()) Fail(performed);
  }

  void RunTurn() override {
    if (lifecycle_.state() != NodeState::kAwaitsReplacement) {
      executor_.Run();
    } else if (replacement_wait_->ReportOnce(process_.seen_members)) {
      Perform(lifecycle_.OnReplaced());
    }
  }

  void Close() override {
    process_.config.zookeeper = server_list_ ? server_list_->CurrentSettings() : config_.zookeeper;
    process_.config.force_new_cluster = false;  // Only an operator's start may abandon the other members.
    if (!signals_) return;                      // The node has never served.

    if (lifecycle_.exit() != NodeExit::kStop) {  // No handler would run, so a signal must end the process at once.
      signals_->clear();
      SetUpSignalsIfPid1();
    }
    spaces_->backends().SetWorkers({});
    serving_.reactors().Stop();
    if (!lifecycle_.result().ok()) return;
    LogInfo("stopping");
    serving_.Close();
    host_->Close();
    if (const Status closed = log_->Close(); !closed.ok()) Fail(closed);
  }

  host::GroupHost* system_group() override {
    return signals_ && lifecycle_.state() != NodeState::kClosed ? host_.get() : nullptr;
  }

 private:
  Status TryPerform(NodeAction action) {
    switch (action) {
      case NodeAction::kNone:
        break;
      case NodeAction::kOpenDirectory:
        return OpenDirectory();
      case NodeAction::kJoin:
        return Join();
      case NodeAction::kOpenLog:
        Perform(lifecycle_.OnLogOpened(OpenLog()));
        break;
      case NodeAction::kReportLoss:
        return BeginReplacementWait();
      case NodeAction::kStartGroups:
        return StartGroups();
      case NodeAction::kOpenPorts:
        return OpenPorts();
      case NodeAction::kAdmitClients:
        host_->backend().SetNodeState(lifecycle_.serving_state());
        RETURN_IF_ERROR(serving_.AdmitClients());
        serving_.LogServing();
        break;
      case NodeAction::kSendLastAnswers:
        SendLastAnswers();
        break;
      case NodeAction::kDrain:
        timeout_extender_.emplace(manager_);
        serving_.Drain(clock_.MonotonicNs() + config_.drain_timeout_ns, [this] { Perform(lifecycle_.OnDrained()); });
        break;
      case NodeAction::kStopGroups:
        StopGroups();
        break;
      case NodeAction::kMarkRolledBack:
        Perform(lifecycle_.OnMarked(WriteWhole(*disk_, kRolledBackMarker, "")));
        break;
      case NodeAction::kSetDataAside:
      case NodeAction::kSetUnusedDataAside:
        Perform(lifecycle_.OnMarked(SetDataAside(action == NodeAction::kSetUnusedDataAside)));
        break;
      case NodeAction::kClose:
        executor_.Stop();
        break;
    }
    return Status::Ok();
  }

  void Fail(const Status& why) { Perform(lifecycle_.OnFailed(why)); }

  Status OpenDirectory() {
    timeout_extender_.emplace(manager_);
    RETURN_IF_ERROR(serving_.LoadFlagFiles());  // before anything is touched
    // `quorate standby promote` tells from the open etcd port that the node is still at work.
    early_port_.emplace(config_, /*switching=*/promotion_.pending.has_value());
    if (promotion_.pending) early_port_->SetStatus("promoting this standby");
    promotion_.RunPending();
    RETURN_IF_ERROR(PrepareDirectory());
    ASSIGN_OR_RETURN(disk_, env::PosixDisk::Open(config_.data_dir, executor_));
    if (overrides_.wrap_disk) disk_ = overrides_.wrap_disk(std::move(disk_), executor_);
    ASSIGN_OR_RETURN(directory_, DataDirectory::BeginOpen(*disk_, &config_));

    const bool needs_identity = directory_->NeedsIdentity(config_);
    if (!needs_identity && directory_->IsEmpty()) RETURN_IF_ERROR(CheckMayFound(config_));
    if (!needs_identity) RETURN_IF_ERROR(FinishOpeningDirectory());
    Perform(lifecycle_.OnDirectoryOpened({.needs_identity = needs_identity,
                                          .is_marked_rolled_back = disk_->Exists(kRolledBackMarker),
                                          .is_alone = config_.members.size() == 1}));
    return Status::Ok();
  }

  Status Join() {
    SetStartupStatus("asks the cluster to be let in");
    RETURN_IF_ERROR(config_.zookeeper ? zookeeper::FoundOrJoinEnsemble(&config_) : AskToJoin(&config_));
    if (!config_.join) RETURN_IF_ERROR(CheckMayFound(config_));
    // The mark was about the data that an operator has deleted, and must not hold back the new member.
    if (disk_->Exists(kRolledBackMarker)) RETURN_IF_ERROR(disk_->Remove(kRolledBackMarker));
    RETURN_IF_ERROR(FinishOpeningDirectory());
    Perform(lifecycle_.OnAdmitted());
    return Status::Ok();
  }

  Status FinishOpeningDirectory() {
    RETURN_IF_ERROR(directory_->FinishOpen(random_, &config_));
    if (directory_->server_list()) zookeeper::ChoosePeerListenAddress(*directory_->server_list(), &config_);
    SetStartupStatus("reading the log");
    return Status::Ok();
  }

  Status BeginReplacementWait() {
    ServeConfig redirected = config_;
    for (Member& member : redirected.members) member.peer = AddressToDial(member);
    ASSIGN_OR_RETURN(std::shared_ptr<env::TlsContext> tls, OpenTls("peer-", config_.peer_tls));
    replacement_wait_.emplace(std::move(redirected), *disk_, lifecycle_.loss(), std::move(tls));
    SetStartupStatus(replacement_wait_->status());
    return Status::Ok();
  }

  Status OpenPorts() {
    host_->backend().SetNodeState(lifecycle_.serving_state());
    RETURN_IF_ERROR(serving_.Open({*host_, *spaces_, *old_site_, *transport_, membership_->replacer(), Services(),
                                   [this] { return OutOfRoom(); }, journal_.get()}));
    spaces_->manager().context().router.Start(serving_.listener());
    RETURN_IF_ERROR(serving_.StartDrivers());

    timeout_extender_.reset();
    signals_.emplace(executor_.context(), SIGTERM, SIGINT);
    AwaitSignal();
    serving_.LogServing();
    leader_report_->Poll(clock_.MonotonicNs());
    manager_.NotifyReady();
    manager_.StartWatchdog(executor_);
    serving_.reactors().MonitorStalls(config_.heartbeat_ns,
                                      [this] { transport_->BroadcastOutOfBand(spaces::PeerRouter::BusyNotice()); });
    return Status::Ok();
  }

  void AwaitSignal() {
    signals_->async_wait([this](const boost::system::error_code& error, int signal) {
      if (error) return;
      process_.events.signal = signal;
      executor_.Stop();
      AwaitSignal();
    });
  }

  void SendLastAnswers() {
    if (config_.uses_etcd_flags) LogWarn(kEtcdRemoved);
    if (server_list_) server_list_->OnRemoved();
    const bool may_rejoin = server_list_ && server_list_->RejoinsAfterRemoval();
    executor_.After(kLeaveAfterNs, [this, may_rejoin] {
      Perform(lifecycle_.OnLeft(may_rejoin, server_list_ ? "move it away" : "delete it"));
    });
  }

  void StopGroups() {
    if (!timeout_extender_) timeout_extender_.emplace(manager_);  // A signal may turn a restart into a stop.
    serving_.StopChildProcesses();
    const std::uint64_t patience_ns = 2 * config_.election_ns;  // as long as an election may take
    flush_deadline_ns_ = clock_.MonotonicNs() + 2 * patience_ns;
    spaces_->manager().replicas().Stop(patience_ns, [this, patience_ns] {
      host_->Stop(patience_ns, [this](const Status& status) {
        if (!status.ok()) LogWarn("the keyspace was not flushed: " + status.message());
        Perform(lifecycle_.OnGroupsStopped());
      });
    });
  }

  Status SetDataAside(bool is_unused) {
    ASSIGN_OR_RETURN(const std::string folder, directory_->Disown());
    const Status marked = is_unused ? WriteWhole(*disk_, folder + "/" + kUnusedMarker, "") : Status::Ok();
    if (!marked.ok()) LogWarn("cannot mark " + folder + ": " + marked.message());
    return Status::Ok();
  }

  void RestartInQuarantine(const Status& marked) {
    if (!marked.ok()) return Fail({marked.code(), "the quarantine could not be recorded: " + marked.message()});
    Restart();
  }

  // Any thread.
  void Restart() {
    executor_.Post([this] { Perform(lifecycle_.OnRestartNeeded()); });
  }

  void SetStartupStatus(const std::string& status) {
    early_port_->SetStatus(status);
    manager_.NotifyStatus(status);
  }

  Status PrepareDirectory() {
    // While it holds the client port, a ZooKeeper that is started by mistake fails.
    std::optional<zookeeper::EmptyServerPorts> zookeeper_ports;
    const auto on_start = [this, &zookeeper_ports] {
      early_port_.reset();
      Status ports = CheckPortsAreFree(config_);
      early_port_.emplace(config_, /*switching=*/true);
      if (!config_.zoo_cfg.empty()) zookeeper_ports.emplace(config_, zookeeper::EmptyServerPorts::PeerPort::kClosed);
      return ports;
    };
    in_place_switch_.emplace(config_, on_start, std::bind_front(&NodeInstanceImpl::SetStartupStatus, this));
    return in_place_switch_->PrepareDirectory();
  }

  Status OpenLog() {
    RETURN_IF_ERROR(PlaceLog(*disk_, config_));
    wal::LogOptions options;
    options.identity = {config_.cluster, config_.self, config_.protocol};
    options.alone = config_.members.size() == 1;
    options.on_failure = [this](const Status& why) { Fail(why); };
    options.retention_ns = config_.log_retention_ns;
    options.clock = &clock_;
    options.incarnation_leap = random_.Below(kLeapBelow);
    if (overrides_.adjust_log) overrides_.adjust_log(&options);
    Result<std::unique_ptr<wal::Log>> log = wal::Log::Open(*disk_, executor_, std::move(options));
    if (!log.ok()) return log.status();
    log_ = *std::move(log);
    log_was_cut_ = disk_->Exists(CutShortMarker());
    return Status::Ok();
  }

  // A lone server opens no peer port before it is to get company, unless it is told where.
  Status OpenTransport() {
    env::TcpTransportOptions options;
    options.cluster = config_.cluster;
    options.self = config_.self;
    options.incarnation = log_->incarnation();
    options.protocol = consensus::ProtocolName(config_.protocol);
    if (config_.listen_peer.port != 0) options.listen = ZooKeeperBindAddress(config_, config_.listen_peer).ToString();
    options.also_listen = config_.more_listen_peers;
    if (config_.uses_etcd_flags) options.link_up_message = kEtcdLinkUp;
    options.directory = directory_->id();
    options.known_directories = directory_->peers();
    options.remember_directory = [this](ReplicaId peer, std::uint64_t directory) {
      // Writing the file would block the main thread. The new peer dials again.
      if (spaces_ && spaces_->manager().disk_state().blocks()) return Status::Unavailable("the disk hangs");
      return directory_->RememberPeer(peer, directory);
    };
    options.on_refused = [this](env::PeerRejection reason) {
      Perform(lifecycle_.OnRefused(reason, membership_->facts()));
    };
    options.superseded = SupersededClusters(config_.token);
    options.other_addresses = AlternatePeerAddresses(config_);
    memory_.emplace(directory_->lives(), [this](const env::KnownPeers& peers) { directory_->KeepLives(peers); });
    options.memory = &*memory_;
    options.found = log_->found();
    Result<env::StartHistory> starts = env::RecordStart(*disk_, {log_->incarnation(), log_->found()});
    if (!starts.ok()) return starts.status();
    options.starts = *std::move(starts);
    options.position = [this] { return log_->position(); };
    options.feature_level = config_.feature_level_max;
    static_assert(env::kPeerFeatureLevelMin == coord::kFeatureLevelFloor);
    options.history = [this] { return host_ ? machine().history().id() : 0; };
    Result<std::shared_ptr<env::TlsContext>> tls = OpenTls("peer-", config_.peer_tls);
    if (!tls.ok()) return tls.status();
    options.tls = *tls;
    peer_tls_ = *tls;
    options.on_join = [this](std::string_view request, bool authenticated) {
      const std::optional<std::string> answer = old_site_->HandleRequest(request, authenticated);
      return answer ? *answer : AnswerNewcomer(request);
    };
    Result<std::unique_ptr<env::TcpTransport>> transport =
        env::TcpTransport::Open(executor_, random_, std::move(options));
    if (!transport.ok()) return transport.status();
    transport_ = *std::move(transport);
    const std::optional<SwitchPoint> switched_at = SwitchedAt(config_.token);
    if (switched_at && switched_at->from == SwitchPoint::From::kEtcd) etcd_peers_.emplace(*transport_, *tls);
    if (overrides_.wrap_transport) wrapped_transport_ = overrides_.wrap_transport(*transport_, executor_);
    return SetPeers(config_.members);
  }

  std::string AnswerNewcomer(std::string_view request) {
    if (auto answer = switching::AnswerAsConverted(config_, log_->last(GroupId(1)) != LogIndex(), request))
      return *answer;
    if (auto report = server_list_ ? server_list_->HandleRequest(request) : std::nullopt) return *report;
    const std::optional<JoinRequest> joiner = DecodeJoinRequest(request);
    if (joiner) serving_.OnMemberJoining(joiner->peer);
    std::string encoded = membership_->HandleRequest(request);
    const std::optional<JoinAnswer> answer = joiner ? DecodeJoinAnswer(encoded) : std::nullopt;
    std::vector<JoinRequest>& refused = process_.events.refused_joins;
    if (answer && !answer->refusal.empty() && refused.size() < kRefusedJoinsMax) refused.push_back(*joiner);
    return encoded;
  }

  coord::Machine& machine() const { return host_->machine(); }
  env::Transport& links() {
    if (wrapped_transport_) return *wrapped_transport_;
    return *transport_;
  }

  host::NodeServices Services() { return {*log_, links(), *disk_, executor_, clock_}; }

  HostPort AddressToDial(const Member& member) const {
    return process_.options.redirect_peer ? process_.options.redirect_peer(member.peer) : member.peer;
  }

  Status SetPeers(const std::vector<Member>& members) {
    std::map<ReplicaId, std::string> peers;
    for (const Member& member : members) peers[member.id] = AddressToDial(member).ToString();
    if (peers.size() > 1) RETURN_IF_ERROR(ListenToPeers());
    return transport_->SetPeers(peers);
  }

  Status ListenToPeers() {
    if (transport_->listening()) return Status::Ok();
    RETURN_IF_ERROR(transport_->Listen(config_.advertise_peer.ToString()));
    LogInfo("peers on " + config_.advertise_peer.ToString());
    return Status::Ok();
  }

  // Returns what the member's handshake said, or zero if there was none.
  std::uint32_t LevelOf(ReplicaId member) const {
    const std::map<ReplicaId, env::TcpPeerState> peers = transport_->peers();
    const auto peer = peers.find(member);
    return peer == peers.end() ? 0 : peer->second.feature_level;
  }

  Status OpenKeyspace() {
    opened_.reset();  // of an attempt that found damage
    engine_.reset();
    store_.reset();
    store::RocksOptions rocks;
    rocks.directory = config_.data_dir + "/" + Keyspace::kDirectory;
    rocks.cache_bytes = config_.memory_bytes / kEngineCacheShare;
    rocks.env = overrides_.keyspace_env;
    rocks.open_files_max = descriptors_.keyspace_files;
    rocks.log_begins = log_->first(GroupId(1));
    rocks.measure_volume = VolumeProbeOf(config_.data_dir);
    rocks.on_failure = [this](const Status& why) { Fail(why); };
    rocks.on_damage = [this](const Status& why) { Fail(keyspace_->MarkDamaged(why)); };
    Result<std::unique_ptr<store::RocksStore>> files = store::RocksStore::Open(std::move(rocks), executor_);
    if (!files.ok()) return files.status();
    store_ = *std::move(files);
    Result<std::unique_ptr<store::Engine>> engine = store_->Open(GroupId(1), log_->first(GroupId(1)));
    if (!engine.ok()) {
      store_.reset();
      return engine.status();
    }
    engine_ = *std::move(engine);
    FillStartReserves(*disk_);  // Before the executor runs, because the log and the keyspace would take the space.
    coord::MachineOptions options;
    options.memory_bytes = config_.memory_bytes - config_.memory_bytes / kEngineCacheShare;
    options.buffer = options.buffer.ScaledFor(config_.memory_bytes);
    options.working_memory = working_memory_;
    options.reads.answer_bytes_max = std::max(kAnswerBytesMin, config_.memory_bytes / kAnswerShare);
    options.may_hold_both_states = std::bind_front(&NodeInstanceImpl::MayHoldBothStates, this);
    if (config_.zookeeper) options.reap_znodes_every_ns = config_.zookeeper->reap_interval_ms * 1'000'000;
    options.open_progress = [this, said_ns = clock_.MonotonicNs()](std::uint64_t records, std::uint64_t of) mutable {
      if (clock_.MonotonicNs() < said_ns + kProgressNs) return;
      said_ns = clock_.MonotonicNs();
      const std::string share = "opening the keyspace: " + std::to_string(of == 0 ? 0 : records * 100 / of) + " %";
      LogInfo(share + ", " + std::to_string(records) + " of " + std::to_string(of) + " records");
      executor_.Post([this, share] {  // this runs in the engine's pool
        serving_.SetStartupStatus(share);
        manager_.NotifyStatus(share);
      });
    };
    if (overrides_.adjust_machine) overrides_.adjust_machine(&options);
    const std::uint64_t began_ns = clock_.MonotonicNs();
    Result<std::unique_ptr<coord::Machine>> machine = OpenMachine(std::move(options));
    if (!machine.ok()) {
      engine_.reset();
      store_.reset();
      return machine.status();
    }
    opened_ = *std::move(machine);
    LogInfo("the keyspace is open at index " + std::to_string(opened_->applied().value) + ": " +
            std::to_string(opened_->stats().keyspace.keys) + " keys in " +
            std::to_string((clock_.MonotonicNs() - began_ns) / 1'000'000) + " ms");
    return Status::Ok();
  }

  // In the pool; meanwhile this thread answers on the ports.
  Result<std::unique_ptr<coord::Machine>> OpenMachine(coord::MachineOptions options) {
    std::optional<Result<std::unique_ptr<coord::Machine>>> opened;
    const env::TimerId busy = executor_.After(kLongestOpeningNs, [] {});  // so that Run does not end for want of work
    coord::Machine::OpenApart(std::move(options), *engine_, [this, &opened](auto machine) {
      opened.emplace(std::move(machine));
      executor_.Stop();
    });
    while (!opened) executor_.Run();
    executor_.Cancel(busy);
    RETURN_IF_ERROR(lifecycle_.result());
    return *std::move(opened);
  }

  Status StartGroups() {
    RETURN_IF_ERROR(directory_->LogOpened(log_->fresh()));
    RETURN_IF_ERROR(OpenTransport());
    early_port_.reset();
    RETURN_IF_ERROR(serving_.Bind());
    RETURN_IF_ERROR(replica::PrepareSnapshotDirectory(*disk_));
    keyspace_.emplace(*disk_);
    RETURN_IF_ERROR(keyspace_->Open([this] { return OpenKeyspace(); }));
    const auto switched_at = SwitchedAt(config_.token);
    has_only_converted_data_ = switched_at && opened_->applied().value <= switched_at->index;
    host::HostOptions options;
    options.working_memory = working_memory_;
    options.has_converted_data = has_only_converted_data_;
    options.cluster = config_.cluster;
    options.group = GroupOptions();
    options.self = {config_.self, config_.name, {PeerUrl(config_, config_.advertise_peer)}, config_.advertise_etcd};
    options.startup_members = InfosOf(config_);
    options.quota_bytes = config_.quota_bytes;
    options.feature_level_max = config_.feature_level_max;
    options.feature_level_delay_ns = kWayBackNs;
    options.auto_compaction = config_.auto_compaction;
    options.disk_stall_ns = config_.disk_stall_ns;
    options.sender.rate_bytes = config_.snapshot_rate_bytes;
    options.sender.allowance = std::make_shared<replica::SnapshotAllowance>();
    if (config_.journal) {
      const journal::Options settings{*config_.journal, config_.journal_bytes, config_.journal_retention_ns,
                                      config_.cluster.value ^ directory_->id()};
      ASSIGN_OR_RETURN(journal_, JournalThread::Start(config_.data_dir, settings, executor_));
      options.observe_changes = std::bind_front(&JournalThread::Observe, journal_.get());
    }
    const host::NodeServices services = Services();
    peers_.emplace(config_.self, options.group);
    const host::HostHooks around = AroundTheGroup();
    Result<std::unique_ptr<host::GroupHost>> host =
        host::GroupHost::Start(options, services.ForSystemGroup(), around, std::move(opened_));
    if (!host.ok()) return host.status();
    host_ = *std::move(host);
    spaces_.emplace(
        SpaceNode::Dependencies{config_, services, *store_, random_, *host_, edges_ > 0,
                                std::bind_front(&NodeInstanceImpl::RestartInQuarantine, this), promotion_,
                                std::bind_front(&env::TcpTransport::CloseLink, transport_.get()), CapacityOptions(),
                                std::bind_front(&NodeInstanceImpl::MayHoldBothStates, this)},
        options, around.open_etcd_file);
    RETURN_IF_ERROR(spaces_->Open());
    FollowMembers();
    old_site_.emplace(config_, spaces_->manager(), executor_, reactor_, peer_tls_,
                      [this] { Perform(lifecycle_.OnRefused(env::PeerRejection::kSuperseded, membership_->facts())); });
    if (config_.uses_etcd_flags) etcd_layout_.emplace(*disk_, host_->backend());
    Perform(lifecycle_.OnGroupsStarted(ReasonsToHoldClients()));
    return Status::Ok();
  }

  spaces::CapacityOptions CapacityOptions() {
    return {.guards_memory = config_.memory_guard,
            .memory_limit = [] { return MemoryLimitBytes(); },
            .measure_memory = MeasureMemory,
            .release_unused_memory = ReleaseUnusedMemory,
            .measure_volume = VolumeProbeOf(config_.data_dir),
            .keyspace_bytes = [this] { return store_->stats().disk_bytes; }};
  }

  // Restarts the node if that is the only way to load a snapshot within the memory limit. Any thread.
  bool MayHoldBothStates(std::uint64_t old_bytes, std::uint64_t new_bytes) {
    const std::uint64_t limit = MemoryLimitBytes();
    const std::uint64_t margin = (limit - MemoryThresholdBytes(limit)) / 2;
    const bool fits = MeasureMemory(limit).resident_bytes + new_bytes + margin <= limit;
    const bool restart_helps = old_bytes >= margin / 2;
    if (fits || !restart_helps || !config_.memory_guard) return true;

    LogWarn("restarting to load a snapshot, because the old and the new state do not fit into memory together");
    Restart();
    return false;
  }

  bool OutOfRoom() const { return log_->low_on_room() || store_->out_of_room(); }

  replica::GroupOptions GroupOptions() {
    replica::GroupOptions options;
    options.protocol = config_.protocol;
    options.core.self = config_.self;
    options.core.initial.voters = config_.initial_voters;
    options.core.seed = random_.Next();
    options.core.staged_bytes_max = config_.memory_bytes / kStagingShare;
    options.apply_queue_bytes_max = std::min(options.apply_queue_bytes_max, ApplyQueueBytesMax(MemoryLimitBytes()));
    options.phase_ns = random_.Below(config_.heartbeat_ns);
    options.core.heartbeat_ticks = config_.heartbeat_ns / options.tick_ns;
    options.core.election_ticks = (config_.election_ns + options.tick_ns - 1) / options.tick_ns;
    options.pause_tolerance_ns = config_.zookeeper ? config_.zookeeper->sync_limit_ns : 0;
    options.request_timeout_ns =
        std::max(options.request_timeout_ns, kRequestNs + 2 * config_.election_ns + options.pause_tolerance_ns);
    options.log_keep_bytes = config_.log_keep_bytes;
    options.log_keep_always_bytes = std::min(options.log_keep_always_bytes, config_.log_keep_bytes);
    options.log_release_step_bytes =
        std::min(options.log_release_step_bytes, config_.log_keep_bytes / kReleaseStepsOfKeeping);
    options.refuse = [this]() -> std::optional<replica::Fate> {
      if (OutOfRoom()) return replica::Fate::kNoRoom;
      return log_->queued_bytes() > kQueuedBytesMax ? std::optional(replica::Fate::kOverloaded) : std::nullopt;
    };
    options.on_removed = [this] {
      if (membership_->IsRemoved()) Perform(lifecycle_.OnRemoved());
    };
    options.busy_notices = [this](ReplicaId peer) { return spaces_->manager().context().router.BusyNoticesOf(peer); };
    options.on_forgetful = [this](ReplicaId peer) { transport_->Condemn(peer); };
    options.on_failure = [this](const Status& why) {
      Fail(why.code() == StatusCode::kDataLoss ? keyspace_->MarkDamaged(why) : why);
    };
    if (overrides_.adjust_group) overrides_.adjust_group(&options);
    return options;
  }

  host::HostHooks AroundTheGroup() {
    host::HostHooks around;
    around.peers = &*peers_;
    around.max_feature_level = [this](ReplicaId member) { return LevelOf(member); };
    around.strict_reconfig_check = config_.strict_reconfig_check;
    around.before_add_member = [this] { return ListenToPeers(); };
    around.before_remove_member = [this](ReplicaId member) {
      return spaces_->manager().admin().DrainBeforeRemoval(NodeIdOf(member));
    };
    around.problems = [this] {
      std::vector<std::string> all = membership_->replacer().Problems();
      std::ranges::move(serving_.Problems(), std::back_inserter(all));
      if (const spaces::DiskFault reason = spaces_->manager().disk_state().reason(); reason != spaces::DiskFault::kNone)
        all.push_back("this member is degraded because " + std::string(spaces::DescriptionOf(reason)));
      if (server_list_ && !server_list_->problem().empty()) all.push_back(server_list_->problem());
      return all;
    };
    around.on_applied = [this] {
      serving_.reactors().Publish();
      membership_->OnApplied();
      spaces_->manager().OnApplied();
    };
    around.on_caught_up = around.on_applied;
    around.periodic_tasks = [this] { DoChores(); };
    around.open_etcd_file = [](std::shared_ptr<replica::SnapshotSource> source, std::shared_ptr<const bool> place,
                               env::Executor& executor) {
      return std::make_unique<etcd_file::EtcdFileDownload>(std::move(source), std::move(place), &executor);
    };
    return around;
  }

  void DoChores() {
    const std::uint64_t now = clock_.MonotonicNs();
    if (now >= flush_deadline_ns_ && store_->out_of_room()) {
      LogWarn("the keyspace was not flushed, because the disk is full. The log has its data");
      Perform(lifecycle_.OnGroupsStopped());
    }
    leader_report_->Poll(now);
    serving_.Poll(now);
    membership_->Tick(now);
    relocation_->Tick();
    for (const Member& seen : process_.seen_members) transport_->SetOtherAddress(seen.id, seen.peer);
    const bool is_stopping = lifecycle_.state() != NodeState::kRunning && lifecycle_.state() != NodeState::kLeaving;
    if (server_list_ && !is_stopping) FollowServerList();
    Perform(lifecycle_.OnHoldFacts(ReasonsToHoldClients()));
    if (etcd_layout_) etcd_layout_->Tick(now);
    if (etcd_peers_) etcd_peers_->Tick(now, UnmetMembers());
    spaces_->Tick();
    old_site_->Tick();
    if (log_was_cut_ && host_->catch_up_state().caught_up()) ClearCutShortMarker();
    if (now >= reserves_refilled_ns_ + kRefillReservesNs) {
      reserves_refilled_ns_ = now;
      RefillStartReserves(*disk_);
    }
    executor_.Stop();  // The turn ends, so that the caller of Node::Advance can act.
  }

  // The leader has accepted this member's log, and sends what it lacks. For a sole voter, only an operator can say so.
  void ClearCutShortMarker() {
    log_was_cut_ = false;
    if (host_->group().membership().voters == std::vector{config_.self}) return;
    for (const auto& [group, space] : machine().spaces().all()) {
      if (space.voters.size() == 1 && coord::ReplicaOnNode(config_.self, space.voters)) return;
    }
    if (const Status removed = disk_->Remove(CutShortMarker()); !removed.ok()) LogWarn(removed.message());
  }

  void FollowServerList() {
    server_list_->Tick();
    if (server_list_->planner().ShouldAbandonCluster())
      Perform(
          lifecycle_.OnClusterAbandoned("has no data yet, and a server in its zoo.cfg has", /*may_found_again=*/false));
    if (server_list_->ShouldFoundAgain())
      Perform(lifecycle_.OnClusterAbandoned("has no data yet, and the servers' addresses have changed",
                                            /*may_found_again=*/true));
  }

  HoldFacts ReasonsToHoldClients() const {
    return {.awaits_converted_data = has_only_converted_data_ && !host_->catch_up_state().caught_up_once(),
            .has_server_list_conflict = server_list_ && server_list_->planner().RefusesClients()};
  }

  std::vector<Member> UnmetMembers() const {
    std::vector<Member> members = AddressesOf(host_->backend().members());
    std::erase_if(members, [this](const Member& member) {
      return member.id == config_.self || directory_->peers().contains(member.id);
    });
    return members;
  }

  // Who the others are, and how they are.
  void FollowMembers() {
    const auto dial = [this](const members::MemberList& peers) { return SetPeers(AddressesOf(peers)); };
    const auto choose_id = [this](ReplicaId) { return RandomMemberId(random_); };
    membership_.emplace(NodeMembership::Dependencies{IdentityOf(config_), InfosOf(config_), *host_, transport_->gate(),
                                                     executor_, choose_id, dial,
                                                     std::bind_front(&NodeInstanceImpl::StoreMembers, this)});
    relocation_.emplace(config_, *host_);
    if (directory_->server_list()) {
      const auto has_log = [this] { return log_->last(GroupId(1)) || machine().applied(); };
      server_list_.emplace(
          zookeeper::ServerListWatcher::Dependencies{config_, *directory_, *host_, clock_, random_, has_log});
    }
    leader_report_.emplace(config_, host_->group(), host_->backend(), *transport_, manager_);
  }

  Status StoreMembers(const members::MemberList& table) {
    std::vector<Member> addresses = AddressesOf(table);
    const auto self = std::ranges::find(addresses, config_.self, &Member::id);
    if (self == addresses.end()) return Status::Ok();  // Its address is of a form that this build does not understand.
    self->name = config_.name;                         // The table may not have it yet.
    return directory_->SetMembers(addresses);
  }

  NodeProcess& process_;
  Lifecycle& lifecycle_ = process_.lifecycle;
  ServiceManager& manager_ = process_.manager;
  PromotionState& promotion_ = process_.promotion;
  const NodeOverrides& overrides_ = process_.options.overrides;
  ServeConfig config_;
  const std::size_t edges_;
  const DescriptorPlan descriptors_;
  bool log_was_cut_ = false;
  // The member started without having applied anything after a switch in place.
  bool has_only_converted_data_ = false;
  std::uint64_t flush_deadline_ns_ = UINT64_MAX;  // A stopping node waits this long for free disk space.
  std::optional<ServiceManager::TimeoutExtender> timeout_extender_;  // While the node starts or stops.
  env::AsioExecutor executor_;
  std::optional<boost::asio::signal_set> signals_;  // Set once the ports are open.
  env::PosixClock clock_;
  env::OsRandom random_;
  net::Reactor reactor_;
  std::unique_ptr<env::Disk> disk_;
  std::optional<DataDirectory> directory_;
  std::unique_ptr<wal::Log> log_;
  std::optional<env::IncarnationTracker> memory_;
  std::uint64_t reserves_refilled_ns_ = 0;
  std::unique_ptr<env::TcpTransport> transport_;
  std::unique_ptr<env::Transport> wrapped_transport_;  // the group's way to it, when there is one
  std::optional<Keyspace> keyspace_;
  std::unique_ptr<store::RocksStore> store_;
  const std::shared_ptr<WorkingMemory> working_memory_ = std::make_shared<WorkingMemory>();
  std::unique_ptr<store::Engine> engine_;
  std::unique_ptr<coord::Machine> opened_;  // until the host has it
  std::unique_ptr<JournalThread> journal_;
  std::optional<host::PeerTable> peers_;
  std::unique_ptr<host::GroupHost> host_;
  std::optional<SpaceNode> spaces_;
  std::shared_ptr<env::TlsContext> peer_tls_;
  std::optional<OldSiteFencer> old_site_;
  std::optional<NodeMembership> membership_;
  std::optional<PeerUrlUpdater> relocation_;
  std::optional<zookeeper::ServerListWatcher> server_list_;
  std::optional<EtcdLayout> etcd_layout_;
  std::optional<LeaderReporter> leader_report_;
  std::optional<ReplacementWait> replacement_wait_;
  std::optional<StartupProbeServer> early_port_;
  std::optional<switching::InPlaceSwitch> in_place_switch_;
  std::optional<switching::EtcdPeerMonitor> etcd_peers_;
  ClientEndpoints serving_{config_, edges_, descriptors_, executor_, reactor_};  // last: its threads end first
};

}  // namespace

std::unique_ptr<NodeInstance> NodeInstance::Make(NodeProcess& process) {
  return std::make_unique<NodeInstanceImpl>(process);
}

}  // namespace quorate::server
