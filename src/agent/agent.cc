#include "agent/agent.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <utility>

#include "agent/address_exchange.h"
#include "agent/consul_files.h"
#include "agent/dns_forwarder.h"
#include "agent/local_node.h"
#include "agent/node_heartbeat.h"
#include "agent/proxy.h"
#include "agent/watch_runner.h"
#include "base/log.h"
#include "base/time_units.h"
#include "frontend/consul/options.h"
#include "frontend/consul/request.h"
#include "net/server/listener.h"
#include "node/process/descriptors.h"
#include "node/process/service_manager.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kAgentTickNs = 250 * kMillisecond;

// The settings that are derived from the flags and the files they name.
struct AgentConfig {
  coord::consul::Node node;
  std::vector<net::IpNetwork> networks;
  AgentTokens tokens;
  AgentFiles files;
  bool follows_consul = false;  // Consul was the last program to run on this host.
};

Result<AgentFiles> LoadAgentFiles(const AgentArguments& arguments) {
  AgentFiles files = arguments.files.value_or(AgentFiles());
  if (!arguments.files) {
    ASSIGN_OR_RETURN(files.definitions, ReadDefinitions(arguments.definitions, &files.watches));
  }
  if (arguments.enable_local_script_checks) return files;
  for (const AgentDefinition& definition : files.definitions) {
    const auto script = std::ranges::find(definition.checks, "script", &coord::consul::Check::type);
    if (script == definition.checks.end()) continue;
    return Status::InvalidArgument(definition.file + ": the check " + script->id +
                                   " is a script, which needs --enable-local-script-checks");
  }
  return files;
}

Result<AgentConfig> LoadAgentConfig(const AgentArguments& arguments) {
  if (arguments.servers.connection.endpoints.empty()) return Status::InvalidArgument("--servers is required");
  if (arguments.data_dir.empty()) return Status::InvalidArgument("--data-dir is required");
  const auto node = DescribeLocalNode(arguments);
  const auto networks = net::ParseNetworks(arguments.check_networks);
  const auto tokens = AgentTokens::Load(arguments);
  const auto files = LoadAgentFiles(arguments);
  for (const Status& status : {node.status(), networks.status(), tokens.status(), files.status()}) {
    RETURN_IF_ERROR(status);
  }
  return AgentConfig{*node, *networks, *tokens, *files};
}

// Returns true if the agent cannot go on, whatever happens later.
bool IsFatal(const Status& status) {
  return status.code() == StatusCode::kAlreadyExists || status.code() == StatusCode::kUnimplemented;
}

// Each client connection may need a second descriptor for a server. The last third is for checks and heartbeats.
net::ServerLimits AgentServerLimits(const AgentArguments& arguments) {
  net::ServerLimits limits;
  limits.http_filter = arguments.http_filter;
  limits.browsers = arguments.browsers;
  limits.max_connections = std::min<std::size_t>(limits.max_connections, server::RaiseDescriptorLimit() / 3);
  limits.max_unfinished_message_bytes = frontend::consul::kJsonBytesMax;
  limits.http1_body_bytes = frontend::consul::kBodyBytesMax;
  return limits;
}

class Agent {
 public:
  Agent(const AgentArguments& arguments, AgentConfig config, env::AsioExecutor& executor, AgentState& state)
      : arguments_(arguments),
        config_(std::move(config)),
        executor_(executor),
        state_(state),
        reactor_(executor.context()),
        signals_(executor.context(), SIGHUP),
        servers_(executor, reactor_),
        link_(executor, servers_, [this] { return IsStopping(); }),
        rights_(link_, state, config_.tokens, config_.node.name, arguments.token_ttl_ns),
        heartbeat_(
            executor, link_, state,
            {config_.node, arguments.servers.connection, static_cast<std::uint64_t>(arguments.ttl_seconds * kSecond),
             [this] { anti_entropy_.RequestComparison(); }, arguments.ignored_settings, !arguments.from_dir.empty()}),
        checks_(reactor_, executor, config_.networks, link_, state, [this] { anti_entropy_.RequestComparison(); }),
        registry_(state, checks_),
        anti_entropy_(link_, state, checks_, registry_,
                      {config_.node.name, static_cast<std::uint64_t>(arguments.sync_seconds * kSecond),
                       config_.follows_consul, [this](const coord::consul::Node& node) { return VerifyNode(node); }}),
        proxy_({link_, state, checks_, registry_, anti_entropy_, rights_, config_.node.name, config_.tokens,
                [this](Proxy::ResponseCallback done) { pending_reloads_.push_back(std::move(done)); },
                [this](const EntryToken& token) { return Leave(token); },
                [this](const std::string& kind, const std::string& token) { return SetToken(kind, token); }, arguments_,
                executor}),
        dns_(executor, reactor_, link_, state, config_.tokens),
        watches_(reactor_, executor, config_.networks, servers_, checks_.scripts(), config_.tokens),
        listener_(reactor_, AgentServerLimits(arguments), nullptr, &proxy_) {}

  // `service_manager` is null for an embedded agent.
  Status Run(server::ServiceManager* service_manager) {
    RETURN_IF_ERROR(Start());
    Status status = Reconcile();  // Register the node first, because a client's session requires it.
    listener_.Accept();
    watches_.Set(config_.files.watches);
    LogInfo("serving Consul's API on " + arguments_.listen +
            (arguments_.listen_https.empty() ? "" : ", and with TLS on " + arguments_.listen_https));
    if (arguments_.embedding && arguments_.embedding->ready) arguments_.embedding->ready();
    if (service_manager != nullptr) {
      service_manager->NotifyReady();
      service_manager->StartWatchdog(executor_);
    }
    while (!IsFatal(status) && !IsStopping() && !ShouldYield()) {
      executor_.RunUntil([this] { return IsStopping() || link_.has_queued() || !pending_reloads_.empty(); },
                         kAgentTickNs);
      link_.RunQueued();
      ReloadIfFilesChanged();
      dns_.RefreshCache();
      if (!IsStopping()) status = pending_reloads_.empty() ? Reconcile() : Reload();
    }
    if (IsFatal(status)) return status;
    if (service_manager != nullptr && IsStopping()) service_manager->NotifyStopping();
    stop_requested_ = true;
    listener_.Drain([this] { drained_ = true; });
    link_.RunQueued();
    if (leave_requested_) LeaveAfterSignal();
    executor_.RunUntil([this] { return drained_; }, kSecond);
    listener_.Close();
    return state_.SaveUnlessDiskIsFull();
  }

 private:
  Status Start() {
    // Consul's files and its configuration together have all entries of the node.
    const bool has_configuration = arguments_.files || !arguments_.definitions.empty();
    if (config_.follows_consul && !has_configuration) state_.header.adopting = true;
    if (!config_.follows_consul && state_.is_new() && arguments_.adopts_entries) state_.header.adopting = true;
    if (arguments_.embedding) state_.header.address = config_.node.address;
    if (arguments_.acls_disabled && state_.is_new()) state_.header.acls_disabled = true;
    RETURN_IF_ERROR(servers_.Open(arguments_.servers, config_.node.name));
    servers_.set_token(config_.tokens.for_agent());
    ASSIGN_OR_RETURN(const std::string secret, arguments_.node_secret.empty()
                                                   ? LoadNodeSecret(arguments_.data_dir, executor_)
                                                   : arguments_.node_secret);
    link_.set_secret(secret);
    if (arguments_.lan) {
      address_exchange_.emplace(executor_, *arguments_.lan, servers_);
      proxy_.join = [this](const std::string& address) { return address_exchange_->Join(address); };
    }
    RETURN_IF_ERROR(Bind(arguments_.listen, nullptr));
    if (!arguments_.listen_https.empty()) {
      env::TlsOptions options = arguments_.https;
      options.http = true;
      if (!options.enabled()) return Status::InvalidArgument("HTTPS needs a certificate and its key");
      const Result<std::shared_ptr<env::TlsContext>> tls = env::TlsContext::Open(options);
      RETURN_IF_ERROR(tls.ok() ? Bind(arguments_.listen_https, *tls) : tls.status());
    }
    for (const std::string& warning : config_.tokens.warnings()) LogWarn(warning);
    RETURN_IF_ERROR(dns_.Listen(arguments_));
    checks_.SetTls(arguments_.check_tls);
    if (!arguments_.embedding) {
      signals_.add(SIGINT);
      signals_.add(SIGTERM);
    }
    AwaitSignal();
    return registry_.SetFiles(config_.files.definitions, config_.tokens.for_files());
  }

  Status Bind(const std::string& addresses, const std::shared_ptr<env::TlsContext>& tls) {
    if (addresses.empty()) return Status::Ok();
    for (const std::string_view text : SplitList(addresses)) {
      const auto address =
          text.starts_with(env::kSocketFileScheme) ? env::ParseSocketFile(text) : env::ParseHostPort(text);
      RETURN_IF_ERROR(address.ok() ? listener_.Bind(address->host, address->port, tls).status() : address.status());
      if (const std::string path = env::SocketPathOf(address->host); !path.empty() && arguments_.on_socket_file)
        RETURN_IF_ERROR(arguments_.on_socket_file(path));
    }
    return Status::Ok();
  }

  void AwaitSignal() {
    signals_.async_wait([this](const boost::system::error_code& error, int signal) {
      if (error) return;
      if (signal == SIGHUP) pending_reloads_.emplace_back([](const net::HttpResponse&) {});
      stop_requested_ = stop_requested_ || signal != SIGHUP;
      leave_requested_ = leave_requested_ || (signal == SIGTERM && arguments_.leave_on_terminate) ||
                         (signal == SIGINT && arguments_.leave_on_interrupt);
      AwaitSignal();
    });
  }

  // Waits until the files are the same in two polls, because an editor or a role may still be writing them.
  void ReloadIfFilesChanged() {
    if (!arguments_.describe_files || net::Reactor::NowNs() < next_file_poll_ns_) return;
    next_file_poll_ns_ = net::Reactor::NowNs() + kSecond;

    const std::string files = arguments_.describe_files();
    const bool is_stable = std::exchange(polled_files_, files) == files;
    if (!is_stable || files == loaded_files_) return;
    loaded_files_ = files;
    pending_reloads_.emplace_back([](const net::HttpResponse&) {});
  }

  bool IsStopping() const { return stop_requested_ || (arguments_.embedding && arguments_.embedding->stopping()); }

  bool ShouldYield() const { return link_.offline() && arguments_.should_yield && arguments_.should_yield(); }

  bool VerifyNode(const coord::consul::Node& in_catalog) {
    return arguments_.embedding ? !in_catalog.name.empty() : heartbeat_.Verify(in_catalog);
  }

  // Performs all outstanding work: registers the node, and updates its entries in the catalog.
  Status Reconcile() {
    if (!arguments_.embedding && !heartbeat_.joined()) {
      if (net::Reactor::NowNs() < next_join_ns_) return Status::Ok();
      Status joined = heartbeat_.Join();
      next_join_ns_ = net::Reactor::NowNs() + kSecond;
      if (joined.code() == StatusCode::kUnavailable) link_.SetOffline();
      if (IsFatal(joined)) return joined;
      if (!joined.ok()) return LogOnce({joined.code(), "the node cannot be registered: " + joined.message()});
      anti_entropy_.OnJoined();
      last_logged_error_.clear();
    }
    if (!link_.offline()) rights_.VerifyOld();
    const Status status = anti_entropy_.Run();
    return status.code() == StatusCode::kAborted ? status : LogOnce(status);  // AntiEntropy logs rejected entries.
  }

  Status LogOnce(const Status& status) {
    if (!status.ok() && !IsStopping() && std::exchange(last_logged_error_, status.message()) != status.message())
      LogWarn(status.message());
    return status;
  }

  // Returns the notices for the operator. If it fails, nothing has changed.
  Result<std::vector<std::string>> ReplaceConfig() {
    AgentArguments arguments = arguments_;
    ASSIGN_OR_RETURN(PreparedReload reload,
                     arguments_.prepare_reload ? arguments_.prepare_reload(&arguments) : PreparedReload());
    ASSIGN_OR_RETURN(AgentConfig config, LoadAgentConfig(arguments));
    RETURN_IF_ERROR(dns_.Configure(arguments));  // This is the first change, and the last step that can fail.
    if (reload.commit) reload.commit();
    config_.files = std::move(config.files);
    if (!arguments_.prepare_reload) config.tokens.KeepReplacements(config_.tokens);  // Consul's own agent drops them.
    config_.tokens = std::move(config.tokens);
    for (const std::string& warning : config_.tokens.warnings()) reload.notices.push_back(warning);
    UseAgentToken();
    heartbeat_.set_meta(config.node.meta);
    checks_.SetTls(arguments.check_tls);
    watches_.Set(config_.files.watches);
    const Status saved = registry_.SetFiles(config_.files.definitions, config_.tokens.for_files());
    if (!saved.ok()) reload.notices.push_back("the definitions are in use, but are not saved: " + saved.message());
    return reload.notices;
  }

  Status Reload() {
    const std::vector<Proxy::ResponseCallback> callbacks = std::exchange(pending_reloads_, {});
    Result<std::vector<std::string>> notices = ReplaceConfig();
    anti_entropy_.RetryRejected();
    Status synced = Reconcile();
    net::HttpResponse response{.status = notices.ok() ? 200 : 500};
    if (notices.ok()) {
      // After an outage, the definitions are sent automatically.
      if (!synced.ok() && synced.code() != StatusCode::kUnavailable)
        notices->push_back("the catalog is not up to date: " + synced.message());
      for (const std::string& notice : *notices) {
        LogWarn(Printable(notice));
        response.body.append(response.body.empty() ? "" : "\n").append(Printable(notice));
      }
      LogInfo("reloaded the config files");
    } else {
      response.body = "nothing is reloaded: " + Printable(notices.status().message());
      LogError(response.body);
    }
    for (const Proxy::ResponseCallback& respond : callbacks) respond(response);
    return synced;
  }

  // Repeats the requests that the servers denied to the previous token.
  void UseAgentToken() {
    servers_.set_token(config_.tokens.for_agent());
    next_join_ns_ = 0;
    anti_entropy_.RequestComparison();
  }

  Status SetToken(const std::string& kind, const std::string& token) {
    const std::string former_for_files = config_.tokens.for_files();
    RETURN_IF_ERROR(config_.tokens.Set(kind, token, executor_));
    UseAgentToken();
    if (config_.tokens.for_files() == former_for_files) return Status::Ok();
    return registry_.SetFiles(config_.files.definitions, config_.tokens.for_files());
  }

  // The local entries stay, so the next start registers them again.
  Status Leave(const EntryToken& token) {
    Status status;
    if (arguments_.embedding) {
      status = token ? frontend::consul::Denied() : arguments_.embedding->leave();
    } else if (heartbeat_.name_is_taken()) {
      if (token) status = frontend::consul::Denied();
    } else {
      const std::string body = JsonObject().Add("Node", config_.node.name).Line();
      const ServerRequest request = link_.MakePut("catalog/deregister", body, token);
      status = StatusOfReply(link_.Call(token ? request : link_.AsAgent(request)));
      if (status.code() == StatusCode::kUnavailable && !token) {
        LogWarn("the node stays in the catalog until it is reaped: " + std::exchange(status, Status::Ok()).message());
      }
    }
    if (!status.ok()) return status;
    heartbeat_.Stop();
    stop_requested_ = true;
    LogInfo("leaving the cluster");
    return status;
  }

  void LeaveAfterSignal() {
    if (!heartbeat_.joined()) return;  // The name may belong to another host.
    stop_requested_ = false;           // Another signal ends the wait.
    const Status status = Leave(std::nullopt);
    if (!status.ok()) LogWarn("the node cannot be deregistered: " + status.message());
  }

  const AgentArguments& arguments_;
  AgentConfig config_;
  bool stop_requested_ = false, leave_requested_ = false, drained_ = false;
  std::uint64_t next_join_ns_ = 0;
  std::uint64_t next_file_poll_ns_ = 0;
  std::string loaded_files_ = arguments_.describe_files ? arguments_.describe_files() : "";
  std::string polled_files_;
  std::string last_logged_error_;
  std::vector<Proxy::ResponseCallback> pending_reloads_;
  env::AsioExecutor& executor_;
  AgentState& state_;
  net::Reactor reactor_;
  boost::asio::signal_set signals_;
  ServerPool servers_;
  ServerLink link_;
  TokenRights rights_;
  NodeHeartbeat heartbeat_;
  LocalChecks checks_;
  Registry registry_;
  AntiEntropy anti_entropy_;
  std::optional<AddressExchange> address_exchange_;
  Proxy proxy_;
  DnsForwarder dns_;
  WatchRunner watches_;
  net::Listener listener_;
};

ConsulFiles::Options OptionsForConsulFiles(const AgentArguments& arguments, const AgentConfig& config) {
  ConsulFiles::Options options{arguments.from_dir, config.node.name, config.follows_consul, {}};
  for (const AgentDefinition& definition : config.files.definitions) {
    if (definition.kind == "service") options.configured_services.insert(EntryKey::OfService(definition.id));
  }
  return options;
}

Status ServeAsAgent(const AgentArguments& arguments) {
  // ServiceManager changes the environment, which is unsafe while a member's threads run.
  const auto service_manager = arguments.embedding ? nullptr : std::make_unique<server::ServiceManager>();
  ASSIGN_OR_RETURN(AgentConfig config, LoadAgentConfig(arguments));
  env::AsioExecutor executor;
  std::unique_ptr<ConsulFiles> consul_files;
  if (!arguments.from_dir.empty()) {
    if (!arguments.files) RETURN_IF_ERROR(RequireConsulDirectory(arguments.from_dir));
    config.follows_consul = ConsulRanLast(arguments.from_dir, arguments.data_dir);
    consul_files = std::make_unique<ConsulFiles>(OptionsForConsulFiles(arguments, config), executor);
  }
  AgentState state;
  RETURN_IF_ERROR(state.Open(arguments.data_dir, executor, consul_files.get()));
  return Agent(arguments, std::move(config), executor, state).Run(service_manager.get());
}

Status ListDefinitions(const AgentArguments& arguments) {
  ASSIGN_OR_RETURN(const AgentFiles files, LoadAgentFiles(arguments));
  for (const AgentDefinition& definition : files.definitions) {
    if (definition.kind == "service") PrintLine("service " + Printable(definition.id));
    for (const coord::consul::Check& check : definition.checks) PrintLine(check.type + " check " + Printable(check.id));
  }
  for (const WatchDefinition& watch : files.watches) PrintLine(watch.type + " watch " + Printable(watch.place));
  return Status::Ok();
}

}  // namespace

int RunAgent(const AgentArguments& arguments) {
  const Status status = arguments.validate ? ListDefinitions(arguments) : ServeAsAgent(arguments);
  return status.ok() ? kExitGood : FailToRun("agent", Printable(status.message()));
}

}  // namespace quorate::cli::consul
