#include "cli/consul_compat/switching/preparation.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <limits>
#include <thread>
#include <utility>

#include "agent/server/run_agent.h"
#include "cli/consul_compat/switching/hand_over.h"
#include "cli/consul_compat/switching/leader_watch.h"
#include "client/retry.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "frontend/consul/text_util.h"
#include "import/consul/import.h"
#include "node/directory/foreign_data.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

using namespace std::chrono_literals;
using Phase = ServerStatus::Preparation;
using PreparationClock = std::chrono::steady_clock;

constexpr auto kPreparationStep = 50ms, kIdleStep = 200ms;
constexpr auto kPatienceWithoutLeader = 10s;  // Consul may have no quorum meanwhile.
constexpr auto kPatienceWithLeader = 60s;
constexpr auto kPatienceForLastServers = 30s;
constexpr auto kPatienceForNews = 3s;
constexpr auto kPatienceWithoutPreparedLeader = 20s;
constexpr std::uint64_t kStepsBetweenChecks = 10;

struct ConsulCluster {
  LocalConsul local;
  std::vector<ConsulServerAddress> others;
};

Result<ConsulCluster> InspectConsul(const ConsulConfig& config, const std::string& token) {
  constexpr int kAlive = 1;
  ASSIGN_OR_RETURN(LocalConsul local, LocalConsul::Open(config, token));
  const Result<std::string> voters = local.Get("operator/raft/configuration"), members = local.Get("agent/members");
  for (const Status& status : {voters.status(), members.status()}) {
    if (status.code() == StatusCode::kPermissionDenied)
      return Status(status.code(), "set CONSUL_HTTP_TOKEN to a token with the policy global-management");
    if (!status.ok())
      return Status(status.code(), "this host's Consul must run and have a leader: " + status.message());
  }

  std::vector<ConsulServerAddress> others;
  frontend::consul::Input raft(*voters), gossip(*members);
  const std::vector<frontend::consul::Value> agents = gossip.root().Items();
  for (const frontend::consul::Value& server : raft["Servers"].Items()) {
    const std::string name = server["Node"].Text();
    const auto agent = std::ranges::find(agents, name, [](const auto& one) { return one["Name"].Text(); });
    if (!server["Voter"].Bool() || agent == agents.end() || (*agent)["Status"].Number() != kAlive)
      return Status::FailedPrecondition("the server " + name + " is down, or has no vote: repair or remove it first");
    ASSIGN_OR_RETURN(const env::HostPort address, env::ParseHostPort(server["Address"].Text()));
    const auto lan_port = static_cast<std::uint16_t>((*agent)["Port"].Number());
    if (name != config.agent.node) others.push_back({name, {(*agent)["Addr"].Text(), lan_port}, address});
  }
  if (others.size() + 1 != raft["Servers"].Items().size())
    return Status::FailedPrecondition(config.agent.node +
                                      " is not one of Consul's servers: pass the flags of its unit");
  return ConsulCluster{std::move(local), std::move(others)};
}

Status CheckHost(const ConsulConfig& config, const PreparationOptions& options) {
  if (!config.server || config.dev)
    return Status::InvalidArgument("only a server is prepared. Clients follow their servers");
  if (config.agent.leave_on_terminate)
    return Status::FailedPrecondition("turn leave_on_terminate off first: a server that leaves loses its sessions");
  if (std::max(config.lan_port, config.server_port) + options.port_offset > std::numeric_limits<std::uint16_t>::max())
    return Status::InvalidArgument("-port-offset is too large");
  if (struct stat directory{}; ::stat(config.data_dir.c_str(), &directory) == 0 && directory.st_uid != ::geteuid())
    return Status::FailedPrecondition("run this as the owner of " + config.data_dir +
                                      ", who must be able to use the files");
  const std::optional<pid_t> consul = FindConsulServer(config.data_dir);
  if (!consul || ::kill(*consul, 0) != 0) {
    return Status::FailedPrecondition("no Consul server of this user runs in " + config.data_dir +
                                      ". In a container, use `quorate import consul` (docs/guide/from-consul.md)");
  }
  return Status::Ok();
}

ConsulConfig MakePreparedConfig(ConsulConfig config, const ConsulCluster& cluster, const PreparationOptions& options) {
  config.data_dir += std::string("/") + kPreparedFolder;
  config.lan_port += options.port_offset;
  config.server_port += options.port_offset;
  config.bootstrap_expect = static_cast<std::uint32_t>(cluster.others.size() + 1);
  config.join.clear();
  for (const ConsulServerAddress& other : cluster.others)
    config.join.push_back({other.lan.host, static_cast<std::uint16_t>(other.lan.port + options.port_offset)});
  env::OsRandom random;
  config.agent.node_secret = frontend::consul::NewUuid(random);
  config.agent.leave_on_interrupt = false;
  config.pid_file.clear();
  config.warnings.clear();
  config.log = {};
  config.log.level = LogLevel::kError;
  config.audit = false;
  return config;
}

// The result changes whenever Consul writes to its log.
std::string DescribeRaftFiles(const std::string& data_dir) {
  std::string description;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(data_dir + "/" + server::kConsulRaftFolder, error), end;
       !error && at != end; at.increment(error)) {
    description += at->path().string() + std::to_string(at->last_write_time(error).time_since_epoch().count());
  }
  return description;
}

// Preparation decides what this host does, from the statuses of all prepared members. It runs on a thread of its own.
class Preparation {
 public:
  struct Context {
    const ConsulConfig& config;  // Consul's.
    const ConsulCluster& cluster;
    ImportArguments import;
    ServerFinder& finder;
    std::stop_token stop;
  };

  explicit Preparation(Context context)
      : context_(std::move(context)), others_(context_.cluster.others), watch_(context_.cluster.local, others_) {}

  // Returns OK if the import has finished, and this host's Consul has not run since its last change was copied.
  Status Run() {
    while (!context_.stop.stop_requested()) {
      if (copied_term_ != 0 && (others_.empty() ? IsAgentWaiting() : watch_.last_term() == copied_term_)) {
        Status finished = Finish();
        Announce(finished.ok() ? Phase::kSwitched : Phase::kFailed);
        return finished;
      }
      if (IsAgentWaiting()) return AwaitFinish();
      RETURN_IF_ERROR(RequirePreparedLeader());
      FollowConsul();
      PrintAdvice();
    }
    return Interruption();
  }

 private:
  static Status Interruption() { return {StatusCode::kAborted, "interrupted"}; }
  bool IsAgentWaiting() const { return PresenceLock::IsHeld(context_.config.data_dir + "/" + kWaitingLock); }

  void SetPhase(Phase phase) {
    context_.finder.EditSelf([phase](ServerStatus& self) { self.preparation = phase; });
  }

  void Print(const std::string& line) {
    if (std::exchange(last_line_, line) == line) return;
    PrintLine(Printable(line));
    std::fflush(stdout);
  }

  std::vector<ServerStatus> MembersAmong(std::vector<ServerStatus> servers) const {
    const std::string token = context_.finder.self().token;
    std::erase_if(servers, [&token](const ServerStatus& one) { return one.member_id == 0 || one.token != token; });
    return servers;
  }

  // Returns what the other members say after this call has begun.
  std::vector<ServerStatus> AskOthers() {
    std::this_thread::sleep_for(kPreparationStep);
    const auto round = context_.finder.WaitForRound([this] { return context_.stop.stop_requested(); });
    return MembersAmong(round.value_or(ServerFinder::Round()).servers);
  }

  static std::size_t CountIn(Phase phase, const std::vector<ServerStatus>& servers) {
    return std::ranges::count(servers, phase, &ServerStatus::preparation);
  }

  // Members that are prepared again start empty, and can join only a cluster that has a quorum.
  Status RequirePreparedLeader() {
    const ServerStatus self = context_.finder.self();
    if (self.member_id == 0 || self.has_leader) leader_seen_ = PreparationClock::now();
    if (PreparationClock::now() - leader_seen_ < kPatienceWithoutPreparedLeader) return Status::Ok();
    return Status::Unavailable("the prepared members have no quorum. Run `consul prepare` again on all servers");
  }

  void PauseUnlessStopped(std::chrono::milliseconds pause) const {
    client::SleepUnless([this] { return context_.stop.stop_requested(); }, pause);
  }

  void FollowConsul() {
    const std::string files = others_.empty() ? DescribeRaftFiles(context_.config.data_dir) : "";
    const ConsulLeadership leadership = ReadLeadership(context_.cluster.local);
    // A single server that has stopped keeps its copy, which may be complete.
    const bool has_outlasted = others_.empty() ? leadership.term == 0 : watch_.last_term() == copied_term_;
    if (leadership.term != copied_term_ && !has_outlasted) copied_term_ = 0;
    if (copied_term_ == 0 && leadership.term != 0 && context_.finder.self().has_leader) CopyAll(leadership.term);
    SetPhase(copied_term_ == 0 ? Phase::kIdle : Phase::kCopying);
    if (copied_term_ == 0 || leadership.term == 0) {
      PauseUnlessStopped(kIdleStep);
      return;
    }

    import_->SyncChanges();
    if (++steps_ % kStepsBetweenChecks == 0 && watch_.last_term() == 0 && !import_->CheckNothingIsDropped().ok())
      copied_term_ = 0;

    if (!others_.empty() || (files == copied_files_ && leadership.last_index == copied_index_)) return;
    const bool is_readable = leadership.has_applied_all && leadership.voters.size() == 1;
    copied_files_ = is_readable && import_->CopyLastChanges().ok() ? files : "";
    copied_index_ = leadership.last_index;
  }

  void CopyAll(std::uint64_t term) {
    Status copied;
    if (import_ == nullptr) {
      Result<std::unique_ptr<PreparedImport>> opened = PreparedImport::Open(context_.import);
      copied = opened.status();
      if (opened.ok()) import_ = *std::move(opened);
    }
    if (copied.ok()) copied = import_->CopyAll();
    if (copied.ok()) {
      copied_term_ = term;
      return;
    }

    SetPhase(Phase::kIdle);
    Print("Not ready: " + copied.message() + ".");
    PauseUnlessStopped(1s);
  }

  void PrintAdvice() {
    std::vector<ServerStatus> members = MembersAmong(context_.finder.last_round().servers);
    members.push_back(context_.finder.self());
    const auto leader = std::ranges::find(members, Phase::kCopying, &ServerStatus::preparation);
    if (members.size() <= others_.size())
      return Print("Waiting for `consul prepare` on the other servers" + context_.finder.last_round().failures + ".");
    if (leader == members.end()) {
      if (!last_line_.starts_with("Not ready")) Print("Not ready: the host of Consul's leader has no copy yet.");
      return;
    }

    if (others_.empty() && copied_files_.empty()) return;
    if (others_.empty()) return Print("Prepared. To switch, stop the writes, and restart the service.");
    Print("Prepared. To switch, restart the service at the same time on all servers except the leader, " +
          leader->self.name + ".");
  }

  // Runs on every host but the leader's.
  Status AwaitFinish() {
    SetPhase(Phase::kWaiting);
    Print("Consul has stopped here. Waiting for the switch.");
    const auto began = PreparationClock::now();
    for (auto deadline = began + kPatienceWithoutLeader; PreparationClock::now() < deadline;) {
      const std::vector<ServerStatus> members = AskOthers();
      if (context_.stop.stop_requested()) return Interruption();
      if (FindConsulServer(context_.config.data_dir)) return Status::FailedPrecondition("Consul was started again");
      if (CountIn(Phase::kFailed, members) > 0)
        return Status::Unavailable("the leader's host has failed, and says why");
      if (context_.finder.self().imported || CountIn(Phase::kSwitched, members) > 0) {
        Announce(Phase::kSwitched);
        return Status::Ok();
      }

      const auto now = PreparationClock::now();
      if (CountIn(Phase::kFinishing, members) > 0 ||
          (CountIn(Phase::kCopying, members) > 0 && now < began + kPatienceWithLeader))
        deadline = now + kPatienceWithoutLeader;
    }
    return Status::Unavailable("the other servers were not restarted in time, or the leader's host was not ready");
  }

  // Runs on the leader's host. No other host may have run Consul again by the time that this one no longer can.
  Status Finish() {
    SetPhase(Phase::kFinishing);
    if (others_.empty() && copied_files_ != DescribeRaftFiles(context_.config.data_dir))
      return Status::FailedPrecondition("Consul has written since the last copy: stop the writes before the restart");
    if (!others_.empty()) {
      Print("Consul has lost its quorum. Copying its last changes.");
      RETURN_IF_ERROR(import_->CopyLastChanges());
      RETURN_IF_ERROR(AwaitOthers());
      KillConsul();
      RETURN_IF_ERROR(AwaitOthers());
    }
    return import_->MarkFinished();
  }

  Status AwaitOthers() {
    const auto deadline = PreparationClock::now() + kPatienceForLastServers;
    while (CountIn(Phase::kWaiting, AskOthers()) < others_.size()) {
      if (context_.stop.stop_requested()) return Interruption();
      if (watch_.last_term() != copied_term_ || PreparationClock::now() > deadline)
        return Status::Unavailable("not all other servers wait: they need the package quorate-consul, and a restart");
    }
    return watch_.last_term() == copied_term_ ? Status::Ok() : Status::Unavailable("Consul was started again");
  }

  void KillConsul() const {
    client::Retry retry({.pause = kPreparationStep});
    while (const std::optional<pid_t> consul = FindConsulServer(context_.config.data_dir)) {
      ::kill(*consul, SIGKILL);
      retry.Pause();
    }
  }

  // A member that stops too early could leave the others without a way to learn the outcome.
  void Announce(Phase outcome) {
    SetPhase(outcome);
    const auto deadline = PreparationClock::now() + kPatienceForNews;
    for (bool all_know = false; !all_know && PreparationClock::now() < deadline;) {
      const std::vector<ServerStatus> members = AskOthers();
      all_know = CountIn(outcome, members) == members.size();
    }
  }

  const Context context_;
  const std::vector<ConsulServerAddress>& others_;
  LeaderWatch watch_;
  std::unique_ptr<PreparedImport> import_;
  std::uint64_t copied_term_ = 0;  // Zero unless the copy follows this host's Consul, which has led since that term.
  std::uint64_t steps_ = 0;
  // A single server cannot be read after its restart. These describe it as of the last complete copy.
  std::string copied_files_;
  std::uint64_t copied_index_ = 0;
  PreparationClock::time_point leader_seen_ = PreparationClock::now();
  std::string last_line_;
};

ImportArguments MakeImportArguments(const ConsulConfig& prepared, const ConsulCluster& cluster,
                                    const AgentSecurity& security, const PreparationOptions& options) {
  ImportArguments import;
  import.from = cluster.local.pool_arguments();
  import.to.connection.endpoints = LocalAddressOf({prepared.lan_address, prepared.lan_port}).ToString();
  import.to.token = prepared.agent.node_secret;
  import.to.tls = security.lan_dial;
  import.to.headers = {{kAgentProofHeader, security.proof}};
  import.drop_unsupported = options.drop_unsupported;
  return import;
}

// The members find each other at their final ports, whatever `retry_join` says.
Status HandOver(const ConsulConfig& config, const ConsulCluster& cluster) {
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(config.data_dir, executor));
  DiscoveryFile file(*disk);
  RETURN_IF_ERROR(file.Open(env::OsRandom().Next(), config.join));
  std::vector<env::HostPort> servers;
  servers.reserve(cluster.others.size());
  for (const ConsulServerAddress& other : cluster.others) servers.push_back(other.lan);
  file.RememberServers(servers);

  RETURN_IF_ERROR(CommitHandOver(*disk));
  return FinishHandOver(*disk, config.data_dir);
}

}  // namespace

Status PrepareServer(const ConsulConfig& config, const PreparationOptions& options) {
  RETURN_IF_ERROR(CheckHost(config, options));
  ASSIGN_OR_RETURN(const ConsulCluster cluster, InspectConsul(config, options.token));
  ASSIGN_OR_RETURN(const std::unique_ptr<PresenceLock> lock,
                   PresenceLock::Acquire(config.data_dir + "/" + kPreparingLock));
  const ConsulConfig prepared = MakePreparedConfig(config, cluster, options);
  std::error_code ignored;
  std::filesystem::remove_all(prepared.data_dir, ignored);

  Status outcome(StatusCode::kAborted, "interrupted");
  const Status served = RunConsulAgent(prepared, [&](const auto& stop, auto& finder, const auto& security) {
    outcome =
        Preparation({config, cluster, MakeImportArguments(prepared, cluster, security, options), finder, stop}).Run();
  });
  if (outcome.ok()) return HandOver(config, cluster);

  std::filesystem::remove_all(prepared.data_dir, ignored);
  return served.ok() ? outcome : served;
}

}  // namespace quorate::cli::consul
