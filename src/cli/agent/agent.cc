#include "cli/agent/agent.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "cli/agent/local_node.h"
#include "cli/agent/node_heartbeat.h"
#include "cli/agent/proxy.h"
#include "cli/agent/registrar.h"
#include "cli/common/output.h"
#include "env/posix/text_file.h"
#include "frontend/consul/options.h"
#include "frontend/consul/request.h"
#include "net/server/listener.h"
#include "node/process/descriptors.h"
#include "node/process/service_manager.h"

namespace quorate::cli::consul {
namespace {

// The settings that are derived from the flags and the files they name.
struct AgentConfig {
  coord::consul::Node node;
  std::vector<net::IpNetwork> networks;
  std::string default_token;
  std::vector<AgentDefinition> file_definitions, inherited_checks;
};

Result<AgentConfig> LoadAgentConfig(const AgentArguments& arguments) {
  if (arguments.servers.connection.endpoints.empty()) return Status::InvalidArgument("--servers is required");
  if (arguments.data_dir.empty()) return Status::InvalidArgument("--data-dir is required");
  const auto node = DescribeLocalNode(arguments);
  const auto networks = net::ParseNetworks(arguments.check_networks);
  const auto token =
      arguments.default_token_file.empty() ? std::string() : env::ReadTokenFile(arguments.default_token_file);
  const auto files = ReadDefinitions(arguments.definitions);
  const auto inherited =
      arguments.from_dir.empty() ? std::vector<AgentDefinition>() : ReadConsulAgentChecks(arguments.from_dir);
  for (const Status& status : {node.status(), networks.status(), token.status(), files.status(), inherited.status()}) {
    RETURN_IF_ERROR(status);
  }
  return AgentConfig{*node, *networks, *token, *files, *inherited};
}

// Each client connection may need a second descriptor for a server. The last third is for checks and heartbeats.
net::ServerLimits AgentServerLimits() {
  net::ServerLimits limits;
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
        reactor_(executor.context()),
        signals_(executor.context(), SIGINT, SIGTERM, SIGHUP),
        servers_(executor, reactor_),
        heartbeat_(executor, servers_, config_.node, static_cast<std::uint64_t>(arguments.ttl_seconds * kSecond)),
        checks_(reactor_, executor, config_.networks, servers_, state),
        registrar_(servers_, checks_, state),
        proxy_(servers_, checks_,
               {config_.node.name, config_.default_token,
                [this](Proxy::ResponseCallback done) { pending_reloads_.push_back(std::move(done)); },
                [this] { stop_requested_ = true; }}),
        listener_(reactor_, AgentServerLimits(), nullptr, &proxy_) {}

  Status Run(server::ServiceManager& service_manager) {
    RETURN_IF_ERROR(servers_.Open(arguments_.servers, config_.node.name));
    RETURN_IF_ERROR(Bind());
    AwaitSignal();
    Status status = Reconcile();  // Register the node first, because a client's session requires it.
    listener_.Accept();
    LogInfo("serving Consul's API on " + arguments_.listen);
    service_manager.NotifyReady();
    service_manager.StartWatchdog(executor_);
    for (;; status = pending_reloads_.empty() ? Reconcile() : Reload()) {
      if (status.code() == StatusCode::kAlreadyExists) return status;
      if (std::exchange(last_logged_error_, status.message()) != status.message() && !status.ok())
        LogWarn(last_logged_error_);
      executor_.RunUntil([this] { return stop_requested_ || !pending_reloads_.empty(); }, kSecond);
      if (stop_requested_) break;
    }
    service_manager.NotifyStopping();
    listener_.Drain([this] { drained_ = true; });
    executor_.RunUntil([this] { return drained_; }, kSecond);
    listener_.Close();
    return Status::Ok();
  }

 private:
  Status Bind() {
    for (const std::string_view text : SplitList(arguments_.listen)) {
      const auto address =
          text.starts_with(env::kSocketFileScheme) ? env::ParseSocketFile(text) : env::ParseHostPort(text);
      RETURN_IF_ERROR(address.ok() ? listener_.Bind(address->host, address->port).status() : address.status());
    }
    return Status::Ok();
  }

  void AwaitSignal() {
    signals_.async_wait([this](const boost::system::error_code& error, int signal) {
      if (error) return;
      if (signal == SIGHUP) pending_reloads_.emplace_back([](const net::HttpResponse&) {});
      stop_requested_ = stop_requested_ || signal != SIGHUP;
      AwaitSignal();
    });
  }

  // Performs all outstanding work: registers the node and the file definitions, and reports check results.
  Status Reconcile() {
    if (!heartbeat_.joined()) {
      registrar_.SetDesired(config_.file_definitions);
      const Status joined = heartbeat_.Join();
      if (!joined.ok()) return {joined.code(), "the node cannot be registered: " + joined.message()};
    }
    checks_.ReportAll();
    Status applied = registrar_.Apply();
    if (!adopted_) RETURN_IF_ERROR(registrar_.AdoptExistingChecks(config_.node.name, config_.inherited_checks));
    adopted_ = true;
    return applied;
  }

  Status Reload() {
    const std::vector<Proxy::ResponseCallback> callbacks = std::exchange(pending_reloads_, {});
    const Result<std::vector<AgentDefinition>> files = ReadDefinitions(arguments_.definitions);
    if (files.ok()) {
      config_.file_definitions = *files;
      registrar_.SetDesired(config_.file_definitions);
    }
    Status status = files.ok() ? Reconcile()
                               : Status::InvalidArgument("nothing is reloaded: " + Printable(files.status().message()));
    if (status.ok()) LogInfo("reloaded the config files");
    for (const Proxy::ResponseCallback& respond : callbacks)
      respond({.status = status.ok() ? 200 : 500, .body = status.message()});
    return status;
  }

  const AgentArguments& arguments_;
  AgentConfig config_;
  bool adopted_ = false, stop_requested_ = false, drained_ = false;
  std::string last_logged_error_;
  std::vector<Proxy::ResponseCallback> pending_reloads_;
  env::AsioExecutor& executor_;
  net::Reactor reactor_;
  boost::asio::signal_set signals_;
  ServerPool servers_;
  NodeHeartbeat heartbeat_;
  LocalChecks checks_;
  Registrar registrar_;
  Proxy proxy_;
  net::Listener listener_;
};

Status ServeAsAgent(const AgentArguments& arguments) {
  server::ServiceManager service_manager;
  Result<AgentConfig> config = LoadAgentConfig(arguments);
  RETURN_IF_ERROR(config.status());
  env::AsioExecutor executor;
  AgentState state;
  RETURN_IF_ERROR(state.Open(arguments.data_dir, executor));
  return Agent(arguments, *std::move(config), executor, state).Run(service_manager);
}

Status ListDefinitions(const std::vector<std::string>& paths) {
  const Result<std::vector<AgentDefinition>> files = ReadDefinitions(paths);
  RETURN_IF_ERROR(files.status());
  for (const AgentDefinition& definition : *files) {
    if (definition.kind == "service") PrintLine("service " + Printable(definition.id));
    for (const coord::consul::Check& check : definition.checks) PrintLine(check.type + " check " + Printable(check.id));
  }
  return Status::Ok();
}

}  // namespace

int RunAgent(const AgentArguments& arguments) {
  const Status status = arguments.validate ? ListDefinitions(arguments.definitions) : ServeAsAgent(arguments);
  return status.ok() ? kExitGood : FailToRun("agent", Printable(status.message()));
}

}  // namespace quorate::cli::consul
