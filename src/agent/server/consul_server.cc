#include "agent/server/consul_server.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "agent/server/autopilot.h"
#include "agent/server/embedded_agent.h"
#include "agent/server/lan_port.h"
#include "base/log.h"
#include "base/quantities.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/store.h"
#include "env/posix/listen_sockets.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "frontend/consul/migration/import_checks.h"
#include "lifecycle/lineage.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/foreign_data.h"
#include "node/process/lock_out.h"
#include "node/process/service_manager.h"
#include "server/node.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr auto kDiscoveryPause = std::chrono::milliseconds(200);
constexpr int kRoundsBeforeLogging = 5;  // A server normally passes through several short waits.
constexpr int kRoundsBeforePromise = 6;  // Enough for two polls of AddressExchange.
constexpr char kClusterFileName[] = "cluster";

Result<std::shared_ptr<env::TlsContext>> OpenIfSet(const std::optional<env::TlsOptions>& options) {
  return options ? env::TlsContext::Open(*options) : std::shared_ptr<env::TlsContext>();
}

void AppendTcpAddresses(const std::string& list, std::vector<env::HostPort>* addresses) {
  for (const std::string_view text : SplitList(list)) {
    if (const Result<env::HostPort> address = env::ParseHostPort(text); address.ok()) addresses->push_back(*address);
  }
}

// Returns the configuration of a member that has yet to learn its cluster.
Result<server::ServeConfig> MakeMemberConfig(const ConsulConfig& config, const AgentSecurity& security) {
  server::ServeFlags flags;
  flags.name = config.agent.node;
  flags.data_dir = config.data_dir;
  flags.listen_etcd = flags.listen_admin = "none";
  flags.listen_peer = env::HostPort{config.bind_address, config.server_port}.ToString();
  flags.advertise_peer = env::HostPort{config.agent.advertise, config.server_port}.ToString();
  flags.join = "true";
  if (config.audit) flags.journal = "all";
  flags.election_timeout = std::to_string(config.raft_multiplier * server::kDefaultElectionNs / kMillisecond);
  Result<server::ServeConfig> member = server::Validate(flags);
  RETURN_IF_ERROR(member.status());
  member->ignored_settings = config.agent.ignored_settings;
  member->peer_tls = security.peer.value_or(env::TlsOptions());
  member->etcd_tls = security.lan_accept.value_or(env::TlsOptions());
  return member;
}

// Nobody may write to a prepared member, or bootstrap its ACLs before it has Consul's.
net::HttpFilter AdmitOnlyImport(net::HttpFilter filter) {
  return [filter = std::move(filter)](const net::HttpRequest& request, bool encrypted) -> net::HttpFilterResult {
    if (request.target == kServerStatusPath || request.target == "/v1/quorate/import")
      return filter(request, encrypted);
    return {net::HttpResponse{.status = 403, .body = "This member is being prepared for a switch.\n"}};
  };
}

// An import and a restore both raise the floor of the indexes.
bool HasFinishedImport(const coord::consul::Store& store) {
  return store.Find<coord::consul::TopicMark>("") != nullptr &&
         store.Find<coord::consul::Note>(frontend::consul::migration::kUnfinishedImportNote) == nullptr;
}

class ConsulServer {
 public:
  struct Context {
    const ConsulConfig& config;
    const AgentSecurity& security;
    env::Disk& disk;
    DiscoveryFile& file;
    server::ServeConfig member;
    std::shared_ptr<env::TlsContext> dial_tls, accept_tls;
  };

  explicit ConsulServer(Context context)
      : context_(std::move(context)),
        config_(context_.config),
        finder_({executor_, reactor_, context_.file, config_.join, context_.dial_tls, context_.security.proof},
                InitialStatus()),
        lan_port_({config_, executor_, reactor_, finder_, context_.accept_tls, context_.security.proof}),
        discovery_thread_([this] {
          const auto work = boost::asio::make_work_guard(executor_.context());
          executor_.Run();
        }) {}

  ~ConsulServer() {
    lan_port_.Release();
    executor_.Stop();
    discovery_thread_.join();
  }

  Status Run(const ServerCompanion& companion) {
    RETURN_IF_ERROR(ReadMembership());
    RETURN_IF_ERROR(lan_port_.ListenWithoutMember());
    EmbeddedAgent agent;
    std::jthread companion_thread;
    if (companion) {
      is_prepared_ = true;
      companion_thread = std::jthread([this, &companion](const std::stop_token& stop) {
        companion(stop, finder_, context_.security);
        companion_exited_ = true;
      });
    } else {
      RETURN_IF_ERROR(agent.Start(MakeAgentArguments()));
    }
    // Like Consul, the server is ready before it has a leader, so that servers can be started one after another.
    service_manager_.NotifyReady();
    for (;;) {
      server::ServeConfig member = MakeServeConfig();
      if (finder_.self().state != ServerStatus::State::kMember) RETURN_IF_ERROR(FindCluster(agent, &member));
      if (stopping_) return Status::Ok();
      bool dismissed = false;
      Status ended = RunMember(member, agent, &dismissed);
      if (!dismissed) return ended;
      RETURN_IF_ERROR(ArchiveData());
      if (stopping_) return Status::Ok();
      RETURN_IF_ERROR(ReadMembership());
      RETURN_IF_ERROR(lan_port_.ListenWithoutMember());
    }
  }

 private:
  ServerStatus InitialStatus() const {
    DiscoveryFile::Contents stored = context_.file.contents();
    return {.self = {config_.agent.node, stored.nonce, context_.member.advertise_peer},
            .bootstrap_expect = config_.bootstrap_expect,
            .promise = std::move(stored.promise),
            .lan = {config_.agent.advertise, config_.lan_port}};
  }

  Status ReadMembership() {
    env::Disk& disk = context_.disk;
    RETURN_IF_ERROR(server::FinishRecovery(disk).status());
    if (!disk.Exists(kClusterFileName)) {
      const auto state = server::HasArchive(disk) ? ServerStatus::State::kLeft : ServerStatus::State::kEmpty;
      finder_.EditSelf([state](ServerStatus& self) { self.state = state; });
      return Status::Ok();
    }
    ASSIGN_OR_RETURN(const server::ClusterFile file, server::ReadClusterFile(disk));
    BecomeMember(file.token);
    return Status::Ok();
  }

  void BecomeMember(const std::string& token) {
    finder_.EditSelf([&token](ServerStatus& self) {
      self.state = ServerStatus::State::kMember;
      self.token = token;
    });
  }

  AgentArguments MakeAgentArguments() {
    AgentArguments arguments = config_.agent;
    arguments.adopts_entries = context_.disk.Exists(kClusterFileName);  // `quorate serve` may have used the directory.
    arguments.lan->needs_servers = [this] {
      const ServerStatus self = finder_.self();
      return self.state != ServerStatus::State::kMember || self.servers.size() < self.peers.size();
    };
    arguments.lan->servers = [this] { return finder_.self().servers; };
    arguments.lan->add_server = [this](const env::HostPort& address) { finder_.AddAddress(address); };
    arguments.servers.connection.endpoints = LocalAddressOf({config_.lan_address, config_.lan_port}).ToString();
    return arguments;
  }

  server::ServeConfig MakeServeConfig() {
    server::consul::Settings settings = config_.member;
    settings.listen = {{{config_.lan_address, config_.lan_port}, context_.accept_tls != nullptr}};
    settings.api.lan_port = config_.lan_port;
    settings.advertise_address = config_.agent.advertise;
    settings.api.acl.default_token.clear();  // It belongs to this host's clients, and not to those of other agents.
    const AgentArguments& agent = config_.agent;
    AppendTcpAddresses(agent.listen, &settings.agent_http);
    AppendTcpAddresses(agent.listen_https, &settings.agent_https);
    settings.agent_tls = agent.https;
    AppendTcpAddresses(agent.listen_dns, &settings.agent_dns);
    settings.filter = is_prepared_ ? AdmitOnlyImport(lan_port_.filter()) : lan_port_.filter();
    settings.before_listen = [this] { lan_port_.Release(); };
    server::ServeConfig member = context_.member;
    member.consul = std::make_shared<const server::consul::Settings>(std::move(settings));
    return member;
  }

  // Returns when this server has founded a cluster or was admitted to one, or when it is stopped.
  Status FindCluster(const EmbeddedAgent& agent, server::ServeConfig* member) {
    boost::asio::io_context waiter;
    boost::asio::signal_set signals(waiter, SIGTERM, SIGINT);
    signals.async_wait([this](const boost::system::error_code& error, int) { stopping_ = !error; });
    std::string last_reason;
    const auto stopped = [&] {
      waiter.poll();
      stopping_ = stopping_ || agent.leave_requested() || agent.exited() || companion_exited_;
      return stopping_;
    };
    for (int repeats = 0, rounds = 0; !stopped(); ++repeats, ++rounds) {
      const std::optional<ServerFinder::Round> round = finder_.WaitForRound(stopped);
      if (!round) break;
      FoundingStep step = PlanFounding(finder_.self(), round->servers);
      // An address that does not answer as a server may be a client, which can lead to a cluster with data.
      if (step.kind == FoundingStep::Kind::kPromise && !round->failures.empty() && rounds < kRoundsBeforePromise) {
        waiter.run_for(kDiscoveryPause);
        continue;
      }
      if (step.kind == FoundingStep::Kind::kPromise) {
        RETURN_IF_ERROR(context_.file.SetPromise(step.founders));
        finder_.EditSelf([&step](ServerStatus& self) { self.promise = step.founders; });
        continue;
      }
      if (step.kind == FoundingStep::Kind::kFound) ConfigureAsFounder(step, member);
      if (step.kind == FoundingStep::Kind::kJoin) step.reason = RequestAdmission(step.token, round->servers, member);
      if (step.reason.empty()) {
        BecomeMember(step.token);
        waiter.poll();
        break;
      }
      if (std::exchange(last_reason, step.reason) != step.reason) repeats = 0;
      if (repeats == kRoundsBeforeLogging) LogWarn(Printable(step.reason + round->failures));
      waiter.run_for(kDiscoveryPause);
    }
    return Status::Ok();
  }

  // The ids do not depend on addresses, because a founder may have moved since the others last saw it.
  static void ConfigureAsFounder(const FoundingStep& step, server::ServeConfig* member) {
    member->join.reset();
    member->token = step.token;
    std::string names;
    for (const Founder& founder : step.founders) {
      member->members.push_back({server::MakeReplicaId(founder.name, {}, step.token), founder.name, founder.peer});
      names += " " + founder.name;
    }
    std::ranges::sort(member->members, {}, &server::Member::id);
    server::SetIdentities(member);
    LogInfo("founding a cluster with the servers" + Printable(names));
  }

  // Asks the members for a place, which makes their leader add one. Returns the reason if there is no place yet.
  static std::string RequestAdmission(const std::string& token, const std::vector<ServerStatus>& servers,
                                      server::ServeConfig* member) {
    std::vector<env::HostPort> peers;
    member->flag_members.clear();
    const auto add = [&](const env::HostPort& peer) {
      if (peer != member->advertise_peer && std::ranges::find(peers, peer) == peers.end()) peers.push_back(peer);
    };
    for (const ServerStatus& other : servers) {
      if (other.state != ServerStatus::State::kMember || other.token != token) continue;
      add(other.self.peer);
      std::ranges::for_each(other.peers, add);
      member->flag_members.push_back({{}, other.self.name, other.self.peer});
    }
    member->join = peers;
    member->rejoining = true;
    const Result<std::vector<server::JoinAnswer>> answers = server::AskEachOnce(*member, peers);
    if (!answers.ok()) return answers.status().message();
    if (answers->empty()) return "waiting to join: the cluster has no leader, or its server port is unreachable";
    if (std::ranges::any_of(*answers, [](const auto& answer) { return answer.refusal.empty(); })) return {};
    return "waiting for the leader to add this server. If that takes long, the leader's log gives the reason";
  }

  Status RunMember(const server::ServeConfig& member, const EmbeddedAgent& agent, bool* dismissed) {
    Autopilot autopilot(member, config_.bootstrap_expect, clock_, random_);
    server::Node node(member, {.log_is_set_up = true, .caller_readmits = true});
    while (node.Advance()) {
      node.SetSeenMembers(SeenMembers());
      StopIfRequested(node, agent, autopilot);
      host::GroupHost* const host = node.system_group();
      if (host == nullptr) continue;

      for (const server::JoinRequest& request : node.events().refused_joins) autopilot.Admit(*host, request);
      autopilot.Tick(*host);
      if (!consul_locked_out_ && !is_prepared_) LockOutConsul(host->machine().consul().store());
      PublishMembership(*host);
    }
    *dismissed = node.lifecycle().exit() == server::NodeExit::kDismissed;
    return node.lifecycle().result();
  }

  // A server that leaves keeps running until it has been removed. A second signal stops it at once.
  void StopIfRequested(server::Node& node, const EmbeddedAgent& agent, Autopilot& autopilot) {
    const int signal = node.events().signal;
    if (signal == 0 && !agent.leave_requested() && (stopping_ || !(agent.exited() || companion_exited_))) return;

    const bool signal_leaves = signal == SIGTERM ? config_.agent.leave_on_terminate : config_.agent.leave_on_interrupt;
    const bool leaves = signal == 0 ? agent.leave_requested() : signal_leaves && !stopping_;
    if (signal != 0) service_manager_.NotifyStopping();
    stopping_ = true;
    if (leaves && node.system_group() != nullptr) {
      autopilot.Leave([&node] { node.Stop(); });
    } else {
      node.Stop();
    }
  }

  // Consul's own data stays in place until an import has finished, and Consul has stopped.
  void LockOutConsul(const coord::consul::Store& store) {
    const std::string folder = config_.data_dir + "/" + server::kConsulRaftFolder;
    const bool has_data = server::HasConsulData(context_.disk, server::kConsulRaftFolder);
    if (has_data && (!HasFinishedImport(store) || server::IsBeingWritten(folder))) return;

    consul_locked_out_ = true;
    Status locked = server::LockOut(folder, "Consul");
    if (locked.ok()) locked = server::RecordLockOut(config_.data_dir);
    if (!locked.ok()) LogWarn("Consul could still be started here, and would serve outdated data: " + locked.message());
  }

  void PublishMembership(host::GroupHost& host) {
    const coord::ClusterView view = host.backend().cluster();
    const std::vector<server::Member> members = server::AddressesOf(host.backend().members());
    finder_.EditSelf([&](ServerStatus& self) {
      self.member_id = view.self.value;
      self.has_leader = static_cast<bool>(view.leader);
      self.imported = self.has_leader && HasFinishedImport(host.machine().consul().store());
      self.peers.clear();
      for (const server::Member& member : members) self.peers.push_back(member.peer);
    });
  }

  std::vector<server::Member> SeenMembers() const {
    const std::string token = finder_.self().token;
    std::vector<server::Member> members;
    for (const ServerStatus& other : finder_.last_round().servers) {
      if (other.state == ServerStatus::State::kMember && server::OriginOf(other.token) == server::OriginOf(token))
        members.push_back({ReplicaId(other.member_id), other.self.name, other.self.peer});
    }
    return members;
  }

  // A removed member's data is of no use to the cluster. Only the latest copy is kept, because a unit file may leave
  // the cluster at every restart. A member that was rolled back has begun its archive already.
  Status ArchiveData() {
    env::Disk& disk = context_.disk;
    if (disk.Exists(kClusterFileName)) RETURN_IF_ERROR(server::BeginArchive(disk, kClusterFileName).status());
    ASSIGN_OR_RETURN(const std::optional<std::string> folder, server::FinishArchive(disk, kClusterFileName));
    ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(""));
    for (const std::string& name : names) {
      std::error_code ignored;
      if (server::IsArchiveFolder(name) && name != folder.value_or(name))
        std::filesystem::remove_all(config_.data_dir + "/" + name, ignored);
    }
    LogInfo("this server is no longer a member. Its former data is in " + config_.data_dir + "/" + folder.value_or(""));
    return Status::Ok();
  }

  server::ServiceManager service_manager_;  // It must exist before any thread, and before the node's.
  const Context context_;
  const ConsulConfig& config_;
  bool stopping_ = false;
  bool consul_locked_out_ = false;
  bool is_prepared_ = false;
  std::atomic<bool> companion_exited_ = false;
  env::PosixClock clock_;
  env::OsRandom random_;
  env::AsioExecutor executor_;
  net::Reactor reactor_{executor_.context()};
  ServerFinder finder_;
  LanPort lan_port_;
  std::thread discovery_thread_;
};

}  // namespace

env::HostPort LocalAddressOf(const env::HostPort& bound) {
  return {server::IsWildcard(bound.host) ? env::AvailableLoopback("127.0.0.1") : bound.host, bound.port};
}

Status RunConsulServer(const ConsulConfig& config, const AgentSecurity& security, env::Disk& disk, DiscoveryFile& file,
                       const ServerCompanion& companion) {
  const Result<server::ServeConfig> member = MakeMemberConfig(config, security);
  const auto dial_tls = OpenIfSet(security.lan_dial);
  const auto accept_tls = OpenIfSet(security.lan_accept);
  for (const Status& status : {member.status(), dial_tls.status(), accept_tls.status()}) RETURN_IF_ERROR(status);
  return ConsulServer({config, security, disk, file, *member, *dial_tls, *accept_tls}).Run(companion);
}

}  // namespace quorate::cli::consul
