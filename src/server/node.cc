#include "server/node.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "backup/etcd/download.h"
#include "base/log.h"
#include "base/text.h"
#include "base/version.h"
#include "coord/cluster/history.h"
#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "env/posix/tcp_transport.h"
#include "host/group_host.h"
#include "host/membership/peer_table.h"
#include "monitor/health/host_probes.h"
#include "monitor/status/leader_reporter.h"
#include "net/reactor.h"
#include "node/config/secrets.h"
#include "node/config/zookeeper/settings.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/foreign_data.h"
#include "node/directory/keyspace.h"
#include "node/directory/lineage.h"
#include "node/directory/log_location.h"
#include "node/directory/sealed_file.h"
#include "node/directory/start_reserve.h"
#include "node/membership/join.h"
#include "node/membership/join_handler.h"
#include "node/membership/member_replacer.h"
#include "node/membership/peer_url_updater.h"
#include "node/process/cores.h"
#include "node/process/descriptors.h"
#include "node/process/init_process.h"
#include "node/process/memory_limit.h"
#include "node/process/service_manager.h"
#include "replica/snapshot_directory.h"
#include "server/etcd_switch/etcd_peer_monitor.h"
#include "server/etcd_switch/etcd_switch.h"
#include "server/history/journal_thread.h"
#include "server/ports/client_endpoints.h"
#include "server/ports/startup_probe_server.h"
#include "server/services/etcd_layout.h"
#include "server/services/old_site_fencer.h"
#include "server/services/replacement_wait.h"
#include "server/services/space_node.h"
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
constexpr std::uint64_t kKeepPositionsNs = 30'000'000'000;  // how far the others are
constexpr std::uint64_t kQueuedBytesMax = 384 << 20;        // that wait for the log, of all groups
constexpr std::uint64_t kProgressNs = 1'000'000'000;
constexpr std::uint64_t kWayBackNs = std::uint64_t{86'400} * 1'000'000'000;  // to the former build, after an upgrade

// Start scripts such as Bitnami's wait for one of these two messages of etcd. On the second one they delete the data
// directory, as they do on "cluster ID mismatch" and on the level "fatal", which therefore must never be logged.
constexpr const char* kEtcdLinkUp = "established TCP streaming connection with remote peer";
constexpr const char* kEtcdRemoved = "the member has been permanently removed from the cluster";

constexpr const char* kAwaitsConvertedData =
    "this member refuses clients until it has a leader and the data that was converted from etcd";

std::string CutShortMarker() {
  return "wal/" + std::string(wal::kCutShortName);
}

std::function<VolumeSpace()> VolumeProbeOf(const std::string& directory) {
  return [directory] {
    const health::DiskSpace space = health::DiskSpaceAt(directory);
    return VolumeSpace{static_cast<std::uint64_t>(space.free_bytes), static_cast<std::uint64_t>(space.size_bytes)};
  };
}

// The buffers are sized by --memory, and unlike the caches they cannot shrink later.
void FitMemoryIntoLimit(ServeConfig* config) {
  constexpr std::uint64_t kMemoryBytesMin = 64 << 20;
  const std::uint64_t bytes_max = std::max(MemoryLimitBytes() / 2, kMemoryBytesMin);
  if (config->memory_bytes <= bytes_max || !config->memory_guard) return;
  LogInfo("--memory is lowered to " + std::to_string(bytes_max >> 20) + " MiB, because of this process's memory limit");
  config->memory_bytes = bytes_max;
}

class Node {
 public:
  Node(ServeConfig config, NodeParts parts, ServiceManager& manager, PromotionState& promotion)
      : manager_(manager),
        config_(std::move(config)),
        parts_(std::move(parts)),
        promotion_(promotion),
        edges_(config_.worker_threads.value_or(WorkerThreadsFor(UsableCores()))),
        descriptors_(PlanDescriptors(RaiseDescriptorLimit(), edges_)),
        reactor_(executor_.context(), net::Reactor::SystemCalls::kShared) {}

  Status Start() {
    const ServiceManager::TimeoutExtender starting(manager_);
    RETURN_IF_ERROR(serving_.LoadFlagFiles());  // before anything is touched
    // `quorate standby promote` tells from the open etcd port that the node is still at work.
    early_port_.emplace(config_, /*switching=*/promotion_.pending.has_value());
    if (promotion_.pending) early_port_->SetStatus("promoting this standby");
    promotion_.RunPending();
    RETURN_IF_ERROR(PrepareDirectory());
    Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(config_.data_dir, executor_);
    if (!disk.ok()) return disk.status();
    disk_ = *std::move(disk);
    if (parts_.wrap_disk) disk_ = parts_.wrap_disk(std::move(disk_), executor_);
    Result<DataDirectory> directory = DataDirectory::Open(*disk_, random_, &config_, [this](ServeConfig* config) {
      SetStartupStatus("asks the cluster to be let in");
      return config->zookeeper ? zookeeper::FoundOrJoinEnsemble(config) : AskToJoin(config);
    });
    if (!directory.ok()) return directory.status();
    directory_ = *std::move(directory);
    if (directory_->server_list()) zookeeper::ChoosePeerListenAddress(*directory_->server_list(), &config_);
    SetStartupStatus("reading the log");
    if (disk_->Exists(kRolledBackMarker))
      return StepDownAfterLoss(config_.data_dir + " is older than what this member had promised the others");
    const Status log_opened = OpenLog();
    if (log_opened.reason() == Reason::kLogTruncated)
      return StepDownAfterLoss(config_.data_dir + "/" + log_opened.message());
    RETURN_IF_ERROR(log_opened);
    RETURN_IF_ERROR(directory_->LogOpened(log_->fresh()));
    RETURN_IF_ERROR(OpenTransport());
    early_port_.reset();
    RETURN_IF_ERROR(serving_.Bind());
    return StartGroup();
  }

  Status Run() {
    boost::asio::signal_set signals(executor_.context(), SIGTERM, SIGINT);
    std::optional<ServiceManager::TimeoutExtender> stopping;
    std::function<void(const boost::system::error_code&, int)> on_signal = [&](const auto& error, int signal) {
      if (error) return;
      if (parts_.intercept_signal && parts_.intercept_signal(signal)) return signals.async_wait(on_signal);
      if (parts_.on_signal) parts_.on_signal(signal);
      signalled_ = true;
      manager_.NotifyStopping();
      stopping.emplace(manager_);
      if (!restarts_) DrainAndStop();
    };
    signals.async_wait(on_signal);
    serving_.LogServing();
    leader_report_->Poll(clock_.MonotonicNs());
    manager_.NotifyReady();
    manager_.StartWatchdog(executor_);
    serving_.reactors().MonitorStalls(config_.heartbeat_ns,
                                      [this] { transport_->BroadcastOutOfBand(spaces::PeerRouter::BusyNotice()); });
    executor_.Run();
    if (!signalled_ && (restarts_ || returns_)) {  // No handler would run, so a signal must end the process at once.
      signals.clear();
      SetUpSignalsIfPid1();
    }
    spaces_->backends().SetWorkers({});
    serving_.reactors().Stop();
    if (!failure_.ok()) return failure_;
    LogInfo("stopping");
    serving_.Close();
    host_->Close();
    return log_->Close();
  }

  // It was set back, and is to start again, as a newcomer.
  bool returns() const { return returns_; }
  // It is to start again, because its state has diverged or is outdated, it has met a second cluster, or it is being
  // promoted.
  bool restarts() const { return restarts_; }
  bool signalled() const { return signalled_; }  // SIGTERM or SIGINT has arrived, which cancels any restart.
  bool dismissed() const { return returns_ || leaving_; }
  auto zookeeper_settings() const { return server_list_ ? server_list_->CurrentSettings() : config_.zookeeper; }

 private:
  void DrainAndStop() {
    stopping_ = true;
    serving_.Drain(clock_.MonotonicNs() + config_.drain_timeout_ns, [this] { Stop(); });
  }

  void Stop() {
    stopping_ = true;
    serving_.StopDrivers();
    const std::uint64_t patience_ns = 2 * config_.election_ns;  // as long as an election may take
    flush_deadline_ns_ = clock_.MonotonicNs() + 2 * patience_ns;
    spaces_->manager().replicas().Stop(patience_ns, [this, patience_ns] {
      host_->Stop(patience_ns, [this](const Status& status) {
        if (!status.ok()) LogWarn("the keyspace was not flushed: " + status.message());
        executor_.Stop();
      });
    });
  }

  void RestartInQuarantine(const Status& marked) {
    if (!marked.ok()) return Fail({marked.code(), "the quarantine could not be recorded: " + marked.message()});
    Restart();
  }

  void Restart() {
    executor_.Post([this] {
      if (stopping_) return;
      restarts_ = true;
      Stop();
    });
  }

  void Fail(const Status& why) {
    LogError("stopping: " + why.message());
    failure_ = why;
    executor_.Stop();
  }

  void SetStartupStatus(const std::string& status) {
    early_port_->SetStatus(status);
    manager_.NotifyStatus(status);
  }

  Status PrepareDirectory() {
    const auto on_start = [this] {
      early_port_.reset();
      Status ports = CheckPortsAreFree(config_);
      early_port_.emplace(config_, /*switching=*/true);
      return ports;
    };
    etcd_switch_.emplace(config_, on_start, std::bind_front(&Node::SetStartupStatus, this));
    return etcd_switch_->PrepareDirectory();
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
    if (parts_.adjust_log) parts_.adjust_log(&options);
    Result<std::unique_ptr<wal::Log>> log = wal::Log::Open(*disk_, executor_, std::move(options));
    if (!log.ok()) return log.status();
    log_ = *std::move(log);
    log_was_cut_ = disk_->Exists(CutShortMarker());
    return Status::Ok();
  }

  // The member may lack entries or promises that others rely on, so it takes no part in any group. Returns OK only if
  // the program has ended the wait.
  Status StepDownAfterLoss(const std::string& loss) {
    if (config_.members.size() == 1) {
      return Status::DataLoss(
          loss +
          ". This server is alone. Restore a backup, or accept the loss, which raises the revision: "
          "quorate recover --accept-data-loss --data-dir " +
          ShellQuote(config_.data_dir));
    }
    const auto set_status = std::bind_front(&Node::SetStartupStatus, this);
    const auto keep_waiting = [this] {
      return !parts_.while_awaiting_replacement || parts_.while_awaiting_replacement();
    };
    ServeConfig redirected = config_;
    for (Member& member : redirected.members) member.peer = AddressToDial(member);
    ASSIGN_OR_RETURN(const bool replaced,
                     AwaitReplacement(redirected, *disk_, loss, {set_status, keep_waiting, parts_.seen_members}));
    if (replaced) {
      Return("was set back, and has been replaced: " + loss);
    } else {
      signalled_ = true;
    }
    return failure_;
  }

  // The marker keeps the next start from voting, even among peers that do not know of the loss.
  void OnSetBack() {
    if (disk_->Exists(kRolledBackMarker)) return;
    if (const Status marked = WriteWhole(*disk_, kRolledBackMarker, ""); !marked.ok()) {
      Fail({marked.code(), "member " + config_.name + " was set back, and cannot record that: " + marked.message()});
      return;
    }
    LogWarn("member " + config_.name + " was set back: a peer has refused " + config_.data_dir + " as outdated");
    restarts_ = true;
    executor_.Stop();
  }

  // A lone server opens no peer port before it is to get company, unless it is told where.
  Status OpenTransport() {
    env::TcpTransportOptions options;
    options.cluster = config_.cluster;
    options.self = config_.self;
    options.incarnation = log_->incarnation();
    options.protocol = consensus::ProtocolName(config_.protocol);
    if (config_.listen_peer.port != 0) options.listen = config_.listen_peer.ToString();
    options.also_listen = config_.more_listen_peers;
    if (config_.uses_etcd_flags) options.link_up_message = kEtcdLinkUp;
    options.directory = directory_->id();
    options.known_directories = directory_->peers();
    options.remember_directory = [this](ReplicaId peer, std::uint64_t directory) {
      // Writing the file would block the main thread. The new peer dials again.
      if (spaces_ && spaces_->manager().disk_state().blocks()) return Status::Unavailable("the disk hangs");
      return directory_->RememberPeer(peer, directory);
    };
    options.on_forgotten = [this] { OnForgotten(); };
    options.on_removed = [this] { BeganInVain() ? OnForgotten() : Leave(); };
    options.superseded = SupersededClusters(config_.token);
    options.on_superseded = [this] { OnSuperseded(); };
    options.other_addresses = AlternatePeerAddresses(config_);
    memory_.emplace(directory_->lives(), [this](const env::KnownPeers& peers) { directory_->KeepLives(peers); });
    options.memory = &*memory_;
    options.found = log_->found();
    Result<env::StartHistory> starts = env::RecordStart(*disk_, {log_->incarnation(), log_->found()});
    if (!starts.ok()) return starts.status();
    options.starts = *std::move(starts);
    options.position = [this] { return log_->position(); };
    options.on_set_back = [this] { OnSetBack(); };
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
    if (SwitchedAt(config_.token)) etcd_peers_.emplace(*transport_, *tls);
    if (parts_.wrap_transport) wrapped_transport_ = parts_.wrap_transport(*transport_, executor_);
    return SetPeers(config_.members);
  }

  std::string AnswerNewcomer(std::string_view request) {
    if (auto answer = etcd_switch::AnswerAsConverted(config_, log_->last(GroupId(1)) != LogIndex(), request))
      return *answer;
    if (auto report = server_list_ ? server_list_->HandleRequest(request) : std::nullopt) return *report;
    const std::optional<JoinRequest> joiner = DecodeJoinRequest(request);
    if (joiner) serving_.OnMemberJoining(joiner->peer);
    std::string encoded = reception_->HandleRequest(request);
    if (joiner && parts_.on_join_refused) {
      const std::optional<JoinAnswer> answer = DecodeJoinAnswer(encoded);
      if (answer && !answer->refusal.empty()) parts_.on_join_refused(*host_, Linked(), *joiner);
    }
    return encoded;
  }

  coord::Machine& machine() const { return host_->machine(); }
  env::Transport& links() {
    if (wrapped_transport_) return *wrapped_transport_;
    return *transport_;
  }

  HostPort AddressToDial(const Member& member) const {
    return parts_.redirect_peer ? parts_.redirect_peer(member.peer) : member.peer;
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

  // It took itself for a first member because nobody answered at its start, and has had nothing to do with anybody.
  bool BeganInVain() const {
    const std::vector<ReplicaId>& first = config_.initial_voters;
    return directory_->peers().empty() && !machine().applied() &&
           std::find(first.begin(), first.end(), config_.self) != first.end();
  }

  // Which of two directories that both hold something is the right one, only a person can say.
  void OnForgotten() {
    // Restored data has no members and no history id before its first leader. A peer that knows another directory is
    // then of an earlier restore, which must not undo this one.
    if (host_ && machine().applied() && machine().members().empty()) {
      if (std::exchange(has_met_earlier_restore_, true)) return;
      LogWarn("this cluster was founded or restored twice: a peer knows member " + config_.name +
              " with another data directory. Restore that peer from the same file. To join its history instead, "
              "start this member with an empty directory");
      return;
    }
    if (BeganInVain()) return Return("began with an empty data directory, and the cluster knew it with another");
    Fail(Status::FailedPrecondition("the cluster knows member " + config_.name + " with another data directory than " +
                                    config_.data_dir +
                                    ": this one has forgotten what it promised, and must not vote under the same id. "
                                    "Bring the old directory back, or move this one away and start again"));
  }

  void OnSuperseded() {
    Return(
        "belongs to a cluster that was given up: a recovery, or the promotion of a standby, has replaced that cluster");
  }

  // This member was removed from the cluster. The removal is committed, because this member or a peer has applied it.
  void Leave() {
    if (std::exchange(leaving_, true)) return;
    if (config_.uses_etcd_flags) LogWarn(kEtcdRemoved);
    if (server_list_) server_list_->OnRemoved();
    const bool rejoins = server_list_ && server_list_->RejoinsAfterRemoval();
    executor_.After(kLeaveAfterNs, [this, rejoins] {
      if (parts_.on_dismissed) return executor_.Stop();
      if (rejoins) return Return("was removed from the cluster, and can be added again");
      Fail(Status::FailedPrecondition("member " + config_.name + " was removed from the cluster. Its data directory " +
                                      config_.data_dir +
                                      " is of no use any more: " + (server_list_ ? "move it away" : "delete it")));
    });
  }

  // It must not promise anything again under its id.
  void Return(const std::string& why, const char* marker = nullptr) {
    if (std::exchange(returns_, true)) return;
    const Result<std::string> folder = directory_->Disown();
    if (folder.ok() && marker != nullptr) {
      const Status marked = WriteWhole(*disk_, *folder + "/" + marker, "");
      if (!marked.ok()) LogWarn("cannot mark " + *folder + ": " + marked.message());
    }
    if (leaving_ && folder.ok()) {  // A removal is routine.
      failure_ = Status::FailedPrecondition("member " + config_.name + " " + why);
      LogInfo(failure_.message());
      executor_.Stop();
      return;
    }
    Fail(Status::FailedPrecondition(
        "member " + config_.name + " " + why + ". It does not go on under its id" +
        (folder.ok() ? "" : "; marking the directory failed: " + folder.status().message())));
    returns_ = folder.ok();
  }

  std::set<ReplicaId> Linked() const {
    std::set<ReplicaId> linked;
    for (const auto& [id, peer] : transport_->peers()) {
      if (peer.linked) linked.insert(id);
    }
    return linked;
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
    rocks.env = parts_.keyspace_env;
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
    options.answer_bytes_max = std::max(kAnswerBytesMin, config_.memory_bytes / kAnswerShare);
    options.may_hold_both_states = std::bind_front(&Node::MayHoldBothStates, this);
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
    if (parts_.adjust_machine) parts_.adjust_machine(&options);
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
    if (!failure_.ok()) return failure_;
    return *std::move(opened);
  }

  Status StartGroup() {
    RETURN_IF_ERROR(replica::PrepareSnapshotDirectory(*disk_));
    keyspace_.emplace(*disk_);
    RETURN_IF_ERROR(keyspace_->Open([this] { return OpenKeyspace(); }));
    const auto switched_at = SwitchedAt(config_.token);
    awaits_converted_data_ = switched_at && opened_->applied().value <= switched_at->second;
    host::HostOptions options;
    options.has_converted_data = awaits_converted_data_;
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
    const host::NodeServices services{*log_, links(), *disk_, executor_, clock_};
    const host::HostHooks around = AroundTheGroup();
    Result<std::unique_ptr<host::GroupHost>> host =
        host::GroupHost::Start(options, services.ForSystemGroup(), around, std::move(opened_));
    if (!host.ok()) return host.status();
    host_ = *std::move(host);
    spaces_.emplace(SpaceNode::Dependencies{config_, services, *store_, random_, *host_, edges_ > 0,
                                            std::bind_front(&Node::RestartInQuarantine, this), promotion_,
                                            std::bind_front(&env::TcpTransport::CloseLink, transport_.get()),
                                            CapacityOptions(), std::bind_front(&Node::MayHoldBothStates, this)},
                    options, around.open_etcd_file);
    RETURN_IF_ERROR(spaces_->Open());
    FollowMembers();
    old_site_.emplace(config_, spaces_->manager(), executor_, reactor_, peer_tls_, [this] { OnSuperseded(); });
    if (config_.uses_etcd_flags) etcd_layout_.emplace(*disk_, host_->backend());
    if (awaits_converted_data_) LogInfo(kAwaitsConvertedData);
    RETURN_IF_ERROR(
        serving_.Open({*host_, *spaces_, *old_site_, *transport_, *set_back_, services, [this] { return Linked(); },
                       [this] { return OutOfRoom(); }, journal_.get(), ReasonToHoldClients()}));
    spaces_->manager().context().router.Start(serving_.listener());
    return serving_.StartDrivers();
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
      const std::vector<ReplicaId> removed = machine().removed_members();
      if (std::find(removed.begin(), removed.end(), config_.self) != removed.end()) Leave();
    };
    options.busy_notices = [this](ReplicaId peer) { return spaces_->manager().context().router.BusyNoticesOf(peer); };
    options.on_forgetful = [this](ReplicaId peer) { transport_->Condemn(peer); };
    options.on_failure = [this](const Status& why) {
      Fail(why.code() == StatusCode::kDataLoss ? keyspace_->MarkDamaged(why) : why);
    };
    if (parts_.adjust_group) parts_.adjust_group(&options);
    return options;
  }

  host::HostHooks AroundTheGroup() {
    host::HostHooks around;
    around.linked_members = [this] { return Linked(); };
    around.max_feature_level = [this](ReplicaId member) { return LevelOf(member); };
    around.strict_reconfig_check = config_.strict_reconfig_check;
    around.before_add_member = [this] { return ListenToPeers(); };
    around.before_remove_member = [this](ReplicaId member) {
      return spaces_->manager().admin().DrainBeforeRemoval(NodeIdOf(member));
    };
    around.problems = [this] {
      std::vector<std::string> all = set_back_->Problems();
      std::ranges::move(serving_.Problems(), std::back_inserter(all));
      if (const spaces::DiskFault reason = spaces_->manager().disk_state().reason(); reason != spaces::DiskFault::kNone)
        all.push_back("this member is degraded because " + std::string(spaces::DescriptionOf(reason)));
      if (server_list_ && !server_list_->problem().empty()) all.push_back(server_list_->problem());
      return all;
    };
    around.on_applied = [this] {
      serving_.reactors().Publish();
      peer_table_->OnApplied();
      spaces_->manager().OnApplied();
    };
    around.on_caught_up = around.on_applied;
    around.periodic_tasks = [this] { DoChores(); };
    around.open_etcd_file = [](std::shared_ptr<replica::SnapshotSource> source, std::shared_ptr<const bool> place) {
      return std::make_unique<etcd_file::EtcdFileDownload>(std::move(source), std::move(place));
    };
    return around;
  }

  void DoChores() {
    const std::uint64_t now = clock_.MonotonicNs();
    if (now >= flush_deadline_ns_ && store_->out_of_room()) {
      LogWarn("the keyspace was not flushed, because the disk is full. The log has its data");
      executor_.Stop();
    }
    leader_report_->Poll(now);
    serving_.Poll(now);
    if (parts_.on_chores) parts_.on_chores(*host_, Linked());
    set_back_->Tick(now, Linked());
    relocation_->Tick();
    for (const Member& seen : parts_.seen_members ? parts_.seen_members() : std::vector<Member>())
      transport_->SetOtherAddress(seen.id, seen.peer);
    if (server_list_ && !stopping_) FollowServerList();
    if (!stopping_) HoldOrAdmitClients();
    if (etcd_layout_) etcd_layout_->Tick(now);
    if (etcd_peers_) etcd_peers_->Tick(now, UnmetMembers());
    spaces_->Tick();
    old_site_->Tick();
    if (log_was_cut_ && host_->catch_up_state().caught_up()) ClearCutShortMarker();
    if (now >= positions_kept_ns_ + kKeepPositionsNs) {
      positions_kept_ns_ = now;
      memory_->PersistIfChanged();
      RefillStartReserves(*disk_);
    }
    transport_->AdmitUnknown(!host_->catch_up_state().caught_up());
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
    if (server_list_->planner().ShouldAbandonCluster()) Return("has no data yet, and a server in its zoo.cfg has");
    if (server_list_->ShouldFoundAgain())
      Return("has no data yet, and the servers' addresses have changed", kUnusedMarker);
  }

  // Returns null if clients may be served. Without the converted data, a member would deny that etcd's keys exist.
  const char* ReasonToHoldClients() const {
    if (awaits_converted_data_ && !host_->catch_up_state().caught_up_once()) return kAwaitsConvertedData;
    if (!server_list_ || !server_list_->planner().RefusesClients()) return nullptr;
    return "this member refuses clients because of the server lines in its zoo.cfg";
  }

  void HoldOrAdmitClients() {
    const char* const reason = ReasonToHoldClients();
    if (returns_ || (reason != nullptr) == serving_.holds_clients()) return;
    if (reason != nullptr) {
      LogWarn(reason);
      return Restart();  // This closes the connections of all protocols.
    }
    const Status admitted = serving_.AdmitClients();
    admitted.ok() ? serving_.LogServing() : Fail(admitted);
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
    set_back_.emplace(*memory_, machine(), host_->group(), random_);
    const auto met = [this](ReplicaId id) {
      return id == config_.self || directory_->peers().contains(id) || memory_->Get(id).incarnation;
    };
    reception_.emplace(config_, *host_, *set_back_,
                       JoinHandler::PeerHooks{[this](ReplicaId id) { return Linked().contains(id); }, met});
    relocation_.emplace(config_, *host_);
    if (directory_->server_list()) {
      const auto has_log = [this] { return log_->last(GroupId(1)) || machine().applied(); };
      server_list_.emplace(zookeeper::ServerListWatcher::Dependencies{config_, *directory_, *host_, clock_, random_,
                                                                      has_log, [this] { return Linked(); }});
    }
    leader_report_.emplace(config_, host_->group(), host_->backend(), *transport_, manager_);
    // Who was removed stays so, whatever is still to be executed.
    const std::vector<ReplicaId> removed = machine().removed_members();
    transport_->SetRemoved({removed.begin(), removed.end()});
    peer_table_ = std::make_unique<members::PeerTable>(config_.self, InfosOf(config_), host_->group(), machine(),
                                                       host_->catch_up_state(), executor_, PeerSinks());
  }

  members::PeerTable::Sinks PeerSinks() {
    return {[this](const members::MemberList& peers, const std::vector<ReplicaId>& removed) {
              transport_->SetRemoved({removed.begin(), removed.end()});
              return SetPeers(AddressesOf(peers));
            },
            [this](const members::MemberList& table) {
              std::vector<Member> addresses = AddressesOf(table);
              const auto self = std::find_if(addresses.begin(), addresses.end(),
                                             [this](const Member& member) { return member.id == config_.self; });
              if (self == addresses.end()) return Status::Ok();  // at an address that this build does not understand
              self->name = config_.name;                         // the table may not have it yet
              return directory_->SetMembers(addresses);
            }};
  }

  ServiceManager& manager_;
  ServeConfig config_;
  const NodeParts parts_;
  PromotionState& promotion_;
  const std::size_t edges_;
  const DescriptorPlan descriptors_;
  Status failure_;
  bool leaving_ = false;
  bool log_was_cut_ = false;
  std::uint64_t flush_deadline_ns_ = UINT64_MAX;  // A stopping node waits this long for free disk space.
  bool returns_ = false;
  bool has_met_earlier_restore_ = false;
  bool stopping_ = false;
  bool restarts_ = false;
  bool signalled_ = false;
  env::AsioExecutor executor_;
  env::PosixClock clock_;
  env::OsRandom random_;
  net::Reactor reactor_;
  std::unique_ptr<env::Disk> disk_;
  std::optional<DataDirectory> directory_;
  std::unique_ptr<wal::Log> log_;
  std::optional<env::IncarnationTracker> memory_;
  std::uint64_t positions_kept_ns_ = 0;
  std::unique_ptr<env::TcpTransport> transport_;
  std::unique_ptr<env::Transport> wrapped_transport_;  // the group's way to it, when there is one
  std::optional<Keyspace> keyspace_;
  std::unique_ptr<store::RocksStore> store_;
  std::unique_ptr<store::Engine> engine_;
  std::unique_ptr<coord::Machine> opened_;  // until the host has it
  std::unique_ptr<JournalThread> journal_;
  std::unique_ptr<host::GroupHost> host_;
  std::optional<SpaceNode> spaces_;
  std::shared_ptr<env::TlsContext> peer_tls_;
  std::optional<OldSiteFencer> old_site_;
  std::optional<MemberReplacer> set_back_;
  std::optional<JoinHandler> reception_;
  std::optional<PeerUrlUpdater> relocation_;
  std::optional<zookeeper::ServerListWatcher> server_list_;
  std::optional<EtcdLayout> etcd_layout_;
  std::optional<LeaderReporter> leader_report_;
  std::unique_ptr<members::PeerTable> peer_table_;
  std::optional<StartupProbeServer> early_port_;
  std::optional<etcd_switch::EtcdSwitch> etcd_switch_;
  std::optional<etcd_switch::EtcdPeerMonitor> etcd_peers_;
  bool awaits_converted_data_ = false;  // The member started without having applied anything after a switch from etcd.
  ClientEndpoints serving_{config_, edges_, descriptors_, executor_, reactor_};  // last: its threads end first
};

}  // namespace

Status RunNode(const ServeConfig& config, NodeParts parts) {  // NOLINT(performance-unnecessary-value-param)
  SetUpSignalsIfPid1();
  const Status logs = parts.log_is_set_up ? Status::Ok() : SetUpLog(config.log);
  if (!logs.ok()) return {logs.code(), "--log-outputs: " + logs.message()};
  LogInfo("quorate " + VersionAndCommit() + ", speaks as etcd " + config.etcd_version +
          ", knows feature levels up to " + std::to_string(coord::kFeatureLevelMax));
  RETURN_IF_ERROR(RefuseForeignData(config.data_dir, config.zookeeper.get()));
  // The manager takes its socket from the environment only once, so it must outlive the restarts of the node.
  ServiceManager manager;
  PromotionState promotion;
  ServeConfig next_config = config;
  FitMemoryIntoLimit(&next_config);
  for (;;) {
    ReleaseUnusedMemory();  // That of the previous node.
    Node node(next_config, parts, manager, promotion);
    Status ended = node.Start();
    if (ended.ok() && !node.signalled()) ended = node.Run();
    if (node.dismissed() && parts.on_dismissed) {
      parts.on_dismissed();
      return ended;
    }
    if (node.signalled() || !(node.returns() || (node.restarts() && ended.ok()))) return ended;
    next_config.zookeeper = node.zookeeper_settings();
    next_config.force_new_cluster = false;  // Only an operator's start may abandon the other members.
  }
}

}  // namespace quorate::server
