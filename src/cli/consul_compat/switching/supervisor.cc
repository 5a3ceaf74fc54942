#include "cli/consul_compat/switching/supervisor.h"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "agent/config/agent_flags.h"
#include "agent/consul_files.h"
#include "agent/server/run_agent.h"
#include "base/log.h"
#include "base/quantities.h"
#include "cli/consul_compat/switching/consul_process.h"
#include "cli/consul_compat/switching/hand_over.h"
#include "cli/consul_compat/switching/local_consul.h"
#include "cli/consul_compat/switching/server_probe.h"
#include "client/retry.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "node/directory/data_archive.h"
#include "node/directory/foreign_data.h"
#include "node/process/init_process.h"
#include "node/process/lock_out.h"
#include "node/process/service_manager.h"

namespace quorate::cli::consul {
namespace {

using namespace std::chrono_literals;

constexpr auto kLeaderPollInterval = 1s, kWayBackPollInterval = 2s;
constexpr auto kSwitchPollInterval = 250ms, kPreparationPollInterval = 20ms;
constexpr int kQuickPollsMax = 120;  // An outage that lasts longer than these is no switch.

// Returns false if the thread is to stop.
bool SleepUnlessStopped(const std::stop_token& stop, std::chrono::milliseconds time) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  return !std::condition_variable_any().wait_for(lock, stop, time, [&stop] { return stop.stop_requested(); });
}

bool QuorateRanLast(const std::string& data_dir) {
  std::error_code ignored;
  return std::filesystem::exists(data_dir + "/agent/agent.json", ignored) &&
         !ConsulRanLast(data_dir, data_dir + "/agent");
}

// Keeps the service manager's socket from Consul, whose messages it would ignore, and for the agent that may follow.
class ReadinessNotifier {
 public:
  ReadinessNotifier() = default;
  ReadinessNotifier(const ReadinessNotifier&) = delete;
  ReadinessNotifier& operator=(const ReadinessNotifier&) = delete;
  ~ReadinessNotifier() {
    if (!socket_.empty()) ::setenv(kVariable, socket_.c_str(), 1);
  }

  void NotifyOnce() {
    if (!std::exchange(notified_, true)) manager_.NotifyReady();
  }

 private:
  static constexpr char kVariable[] = "NOTIFY_SOCKET";

  const std::string socket_ = std::getenv(kVariable) == nullptr ? "" : std::getenv(kVariable);
  server::ServiceManager manager_;
  bool notified_ = false;
};

// ServerWatch asks about the servers on a thread of its own, while Consul's agent runs.
class ServerWatch {
 public:
  ServerWatch(const ConsulConfig& config, const AgentSecurity& security, DiscoveryFile& file)
      : config_(config), security_(security), file_(file), thread_(std::bind_front(&ServerWatch::Run, this)) {}

  bool consul_has_started() const { return consul_has_started_; }
  bool servers_have_switched() const { return servers_have_switched_; }

 private:
  // Consul's servers log each probe as an error, so there is none while Consul has a leader.
  void Run(const std::stop_token& stop) {
    const Result<LocalConsul> consul = LocalConsul::Open(config_, "");
    for (int polls = 0;
         SleepUnlessStopped(stop, polls == 0 || polls > kQuickPollsMax ? kLeaderPollInterval : kSwitchPollInterval);) {
      const bool has_leader = consul.ok() && HasLeader(*consul);
      consul_has_started_ = true;
      polls = has_leader ? 0 : polls + 1;
      if (has_leader) continue;

      const ServerProbe::Quorate answer = ServerProbe(config_, security_, file_.contents().servers).AskQuorate(stop);
      servers_have_switched_ = answer == ServerProbe::Quorate::kImported ||
                               (answer == ServerProbe::Quorate::kAnswers && !config_.server && !HasMetOtherAgents());
      if (servers_have_switched_) return;
    }
  }

  bool HasLeader(const LocalConsul& consul) {
    constexpr double kTimeoutSeconds = 1;
    constexpr std::uint64_t kPollsBetweenLists = 30;
    const Result<std::string> leader = consul.Get("status/leader", kTimeoutSeconds);
    if (!leader.ok() || Trim(*leader) == "\"\"") return false;
    if (std::exchange(last_leader_, *leader) == *leader && ++polls_with_leader_ % kPollsBetweenLists != 0) return true;
    const Result<std::string> peers = consul.Get("status/peers", kTimeoutSeconds);
    if (!peers.ok()) return true;

    std::vector<env::HostPort> servers;
    for (const std::string& peer : frontend::consul::Input(*peers).root().List()) {
      if (const auto address = env::ParseHostPort(peer); address.ok())
        servers.push_back({address->host, config_.lan_port});
    }
    file_.RememberServers(servers);
    return true;
  }

  // A host that has never been part of a Consul datacenter has nothing to wait for. Consul's own list of agents is
  // complete only up to its last stop.
  bool HasMetOtherAgents() const {
    if (!file_.contents().servers.empty()) return true;
    std::ifstream members(config_.data_dir + "/" + kConsulGossipFile);
    for (std::string line; std::getline(members, line);) {
      if (line.starts_with("alive: ") && !line.starts_with("alive: " + config_.agent.node + " ")) return true;
    }
    return false;
  }

  const ConsulConfig& config_;
  const AgentSecurity& security_;
  DiscoveryFile& file_;
  std::string last_leader_;
  std::uint64_t polls_with_leader_ = 0;
  std::atomic<bool> consul_has_started_ = false, servers_have_switched_ = false;
  std::jthread thread_;
};

// WayBackWatch looks for Consul's servers on a thread of its own, while Quorate's agent reaches no server.
class WayBackWatch {
 public:
  using MakeProbe = std::function<Result<ServerProbe>()>;

  explicit WayBackWatch(MakeProbe make_probe) : make_probe_(std::move(make_probe)) {}

  bool Poll() {
    is_wanted_ = true;
    if (!thread_.joinable()) thread_ = std::jthread(std::bind_front(&WayBackWatch::Run, this));
    return has_yielded_ = has_found_consul_;
  }
  bool has_yielded() const { return has_yielded_; }

 private:
  void Run(const std::stop_token& stop) {
    for (auto last = ServerProbe::Consul::kSilent;
         !has_found_consul_ && SleepUnlessStopped(stop, kWayBackPollInterval);) {
      if (!is_wanted_.exchange(false)) continue;
      const Result<ServerProbe> probe = make_probe_();
      if (!probe.ok() || probe->AskQuorate(stop) != ServerProbe::Quorate::kSilent) continue;

      const ServerProbe::Consul answer = probe->AskConsul(stop);
      if (std::exchange(last, answer) != answer && answer == ServerProbe::Consul::kAnswers)
        LogWarn(
            "the servers are Consul's, and this host waits until they have data. See \"Go back\" in "
            "docs/guide/from-consul.md");
      has_found_consul_ = answer == ServerProbe::Consul::kHasData;
    }
  }

  const MakeProbe make_probe_;
  bool has_yielded_ = false;
  std::atomic<bool> is_wanted_ = false, has_found_consul_ = false;
  std::jthread thread_;
};

class Supervisor {
 public:
  Supervisor(const ConsulConfig& config, const std::vector<std::string>& consul_command)
      : config_(config), consul_command_(consul_command) {}

  Result<int> Run() {
    ASSIGN_OR_RETURN(disk_, env::PosixDisk::Open(config_.data_dir, executor_));
    if (config_.server) RETURN_IF_ERROR(AwaitPreparation());
    for (bool runs_consul = StartsWithConsul();;) {
      if (!runs_consul) {
        ASSIGN_OR_RETURN(runs_consul, RunQuorate());
        if (!runs_consul) return 0;
        LogInfo("the servers are Consul's again, so Consul's own agent takes over");
      }

      ASSIGN_OR_RETURN(const ConsulExit exit, RunConsul());
      if (exit.kind == ConsulExit::Kind::kReplaced) {
        LogInfo("the servers are Quorate's now, so Quorate takes over from Consul's agent");
        if (config_.server) RETURN_IF_ERROR(AbandonConsulsData(*disk_, config_.data_dir));
        runs_consul = false;
      } else if (exit.kind == ConsulExit::Kind::kEnded && config_.server && IsBeingPrepared()) {
        RETURN_IF_ERROR(AwaitPreparation());
        runs_consul = StartsWithConsul();
      } else {
        return exit.status;
      }
    }
  }

 private:
  std::string PathOf(const char* name) const { return config_.data_dir + "/" + name; }
  bool IsBeingPrepared() const { return PresenceLock::IsHeld(PathOf(kPreparingLock)); }

  // `consul prepare` ends soon, either with a member to run or without one.
  Status AwaitPreparation() {
    if (IsBeingPrepared()) {
      if (FindConsulServer(config_.data_dir))
        return Status::FailedPrecondition("Consul still runs in " + config_.data_dir);
      server::SetUpSignalsIfPid1();
      ASSIGN_OR_RETURN(const std::unique_ptr<PresenceLock> waiting, PresenceLock::Acquire(PathOf(kWaitingLock)));
      LogInfo("this server is prepared, and waits for the others to stop Consul");
      ReadinessNotifier().NotifyOnce();  // The operator may restart the next server only after this one is ready.
      client::Retry({.pause = kPreparationPollInterval}).Until([this] { return !IsBeingPrepared(); });
    }
    std::error_code ignored;
    if (!IsBeingPrepared()) std::filesystem::remove_all(PathOf(kPreparedFolder), ignored);
    if (!IsHandOverPending(*disk_)) return Status::Ok();
    ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> locked, LockDirectory());
    return FinishHandOver(*locked, config_.data_dir);
  }

  Result<std::unique_ptr<env::PosixDisk>> LockDirectory() {
    ASSIGN_OR_RETURN(std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(config_.data_dir, executor_));
    RETURN_IF_ERROR(disk->Lock("consul.lock"));
    return disk;
  }

  bool StartsWithConsul() {
    if (consul_command_.empty()) return false;
    if (!config_.server) return !QuorateRanLast(config_.data_dir);

    if (server::IsLockedOut(PathOf(server::kConsulRaftFolder))) return false;
    if (server::HasRecordedLockOut(config_.data_dir)) return true;  // The operator has gone back.
    if (disk_->Exists("cluster") || server::HasArchive(*disk_)) return false;
    if (server::HasConsulData(*disk_, server::kConsulRaftFolder)) return true;
    const Result<ServerProbe> probe = MakeProbe();
    return probe.ok() && probe->AskQuorate() == ServerProbe::Quorate::kSilent &&
           probe->AskConsul() != ServerProbe::Consul::kSilent;
  }

  Result<ServerProbe> MakeProbe() {
    ASSIGN_OR_RETURN(AgentSecurity security, SetUpAgentSecurity(config_, *disk_, config_.data_dir));
    DiscoveryFile file(*disk_);
    RETURN_IF_ERROR(file.Open(env::OsRandom().Next(), config_.join));
    return ServerProbe(config_, std::move(security), file.contents().servers);
  }

  // Returns true if the agent has made way for Consul's.
  Result<bool> RunQuorate() {
    ConsulConfig config = config_;
    WayBackWatch watch([this] { return MakeProbe(); });
    if (!config_.server && !consul_command_.empty()) config.agent.should_yield = [&watch] { return watch.Poll(); };
    RETURN_IF_ERROR(RunConsulAgent(config));
    return watch.has_yielded();
  }

  Result<ConsulExit> RunConsul() {
    ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> locked, LockDirectory());
    DiscoveryFile file(*disk_);
    const Status opened = file.Open(env::OsRandom().Next(), config_.join);
    const Result<AgentSecurity> security = opened.ok() ? SetUpAgentSecurity(config_, *disk_, config_.data_dir) : opened;
    if (!security.ok()) {
      LogWarn("Consul runs, but this host will not follow a switch: " + security.status().message());
      return ExecuteConsul(consul_command_);
    }

    LogInfo("running " + consul_command_.front() + " until the servers are switched to Quorate");
    ReadinessNotifier readiness;
    const ServerWatch watch(config_, *security, file);
    return RunConsulAsChild(consul_command_, [&] {
      if (watch.consul_has_started()) readiness.NotifyOnce();
      return watch.servers_have_switched();
    });
  }

  const ConsulConfig& config_;
  const std::vector<std::string>& consul_command_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
};

}  // namespace

Result<int> SuperviseAgent(const ConsulConfig& config, const std::vector<std::string>& consul_command) {
  if (!config.dev) return Supervisor(config, consul_command).Run();
  RETURN_IF_ERROR(RunConsulAgent(config));
  return 0;
}

bool MayStillRunConsul(const GoArguments& arguments) {
  std::vector<std::string> warnings;
  std::string data_dir;
  const Result<std::vector<ConfigSource>> sources = ReadConfigSources(arguments, &warnings);
  for (const ConfigSource& source : sources.ok() ? *sources : std::vector<ConfigSource>()) {
    for (const ConfigValue& setting : source.root.children) {
      if (setting.key == "data_dir") data_dir = setting.text;
    }
  }
  return !arguments.IsOn("dev") && !arguments.IsOn("dry-run") && (data_dir.empty() || !QuorateRanLast(data_dir));
}

}  // namespace quorate::cli::consul
