#include "cli/agent/agent.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <utility>

#include "base/log.h"
#include "cli/agent/own_node.h"
#include "cli/agent/presence.h"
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

// What the flags come to.
struct AgentPlan {
  coord::consul::Node node;
  std::vector<net::IpNetwork> networks;
  std::string default_token;
  std::vector<Defined> files, inherited;
};

Result<AgentPlan> PlanAgent(const AgentArguments& arguments) {
  if (arguments.servers.connection.endpoints.empty()) return Status::InvalidArgument("--servers is required");
  if (arguments.data_dir.empty()) return Status::InvalidArgument("--data-dir is required");
  const auto node = OwnNode(arguments);
  const auto networks = net::ParseNetworks(arguments.check_networks);
  const auto token =
      arguments.default_token_file.empty() ? std::string() : env::ReadTokenFile(arguments.default_token_file);
  const auto files = ReadDefinitions(arguments.definitions);
  const auto inherited = arguments.from_dir.empty() ? std::vector<Defined>() : ReadChecksOfConsul(arguments.from_dir);
  for (const Status& read : {node.status(), networks.status(), token.status(), files.status(), inherited.status()}) {
    RETURN_IF_ERROR(read);
  }
  return AgentPlan{*node, *networks, *token, *files, *inherited};
}

// Each client's connection may need one to a server, and the rest is for checks and heartbeats.
net::ServerLimits LimitsOfAgent() {
  net::ServerLimits limits;
  limits.max_connections = std::min<std::size_t>(limits.max_connections, server::RaiseDescriptorLimit() / 3);
  limits.max_unfinished_message_bytes = frontend::consul::kJsonBytesMax;
  limits.http1_body_bytes = frontend::consul::kBodyBytesMax;
  return limits;
}

class Agent {
 public:
  Agent(const AgentArguments& arguments, AgentPlan plan, env::AsioExecutor& executor, Memory& memory)
      : arguments_(arguments),
        plan_(std::move(plan)),
        executor_(executor),
        reactor_(executor.context()),
        signals_(executor.context(), SIGINT, SIGTERM, SIGHUP),
        servers_(executor, reactor_),
        presence_(executor, servers_, plan_.node, static_cast<std::uint64_t>(arguments.ttl_seconds * kNsPerSecond)),
        checks_(reactor_, executor, plan_.networks, servers_, memory),
        registrar_(servers_, checks_, memory),
        proxy_(servers_, checks_,
               {plan_.node.name, plan_.default_token,
                [this](Proxy::ResponseCallback done) { reloads_.push_back(std::move(done)); }, [this] { stops_ = true; }}),
        listener_(reactor_, LimitsOfAgent(), nullptr, &proxy_) {}

  Status Run(server::ServiceManager& manager) {
    RETURN_IF_ERROR(servers_.Open(arguments_.servers, plan_.node.name));
    RETURN_IF_ERROR(Bind());
    AwaitSignal();
    Status status = Reconcile();  // before the first client, whose session needs the node
    listener_.Accept();
    LogInfo("serving Consul's API on " + arguments_.listen);
    manager.Ready();
    manager.Watch(executor_);
    for (;; status = reloads_.empty() ? Reconcile() : Reload()) {
      if (status.code() == StatusCode::kAlreadyExists) return status;
      if (std::exchange(last_logged_error_, status.message()) != status.message() && !status.ok()) LogWarn(last_logged_error_);
      executor_.RunUntil([this] { return stops_ || !reloads_.empty(); }, kNsPerSecond);
      if (stops_) break;
    }
    manager.Stopping();
    listener_.Drain([this] { drained_ = true; });
    executor_.RunUntil([this] { return drained_; }, kNsPerSecond);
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
      if (signal == SIGHUP) reloads_.emplace_back([](const net::HttpResponse&) {});
      stops_ = stops_ || signal != SIGHUP;
      AwaitSignal();
    });
  }

  // Whatever is still to do.
  Status Reconcile() {
    if (!presence_.joined()) {
      registrar_.Want(plan_.files);
      const Status joined = presence_.Join();
      if (!joined.ok()) return {joined.code(), "the node cannot be registered: " + joined.message()};
    }
    checks_.ReportAll();
    Status applied = registrar_.Apply();
    if (!adopted_) RETURN_IF_ERROR(registrar_.Adopt(plan_.node.name, plan_.inherited));
    adopted_ = true;
    return applied;
  }

  Status Reload() {
    const std::vector<Proxy::ResponseCallback> waiting = std::exchange(reloads_, {});
    const Result<std::vector<Defined>> files = ReadDefinitions(arguments_.definitions);
    if (files.ok()) {
      plan_.files = *files;
      registrar_.Want(plan_.files);
    }
    Status status =
        files.ok() ? Reconcile() : Status::InvalidArgument("nothing is reloaded: " + Printable(files.status().message()));
    if (status.ok()) LogInfo("the files are reloaded");
    for (const Proxy::ResponseCallback& respond : waiting) respond({.status = status.ok() ? 200 : 500, .body = status.message()});
    return status;
  }

  const AgentArguments& arguments_;
  AgentPlan plan_;
  bool adopted_ = false, stops_ = false, drained_ = false;
  std::string last_logged_error_;  // that was logged last
  std::vector<Proxy::ResponseCallback> reloads_;
  env::AsioExecutor& executor_;
  net::Reactor reactor_;
  boost::asio::signal_set signals_;
  Servers servers_;
  Presence presence_;
  LocalChecks checks_;
  Registrar registrar_;
  Proxy proxy_;
  net::Listener listener_;
};

Status ServeAsAgent(const AgentArguments& arguments) {
  server::ServiceManager manager;
  Result<AgentPlan> plan = PlanAgent(arguments);
  RETURN_IF_ERROR(plan.status());
  env::AsioExecutor executor;
  Memory memory;
  RETURN_IF_ERROR(memory.Open(arguments.data_dir, executor));
  return Agent(arguments, *std::move(plan), executor, memory).Run(manager);
}

Status ListDefinitions(const std::vector<std::string>& paths) {
  const Result<std::vector<Defined>> files = ReadDefinitions(paths);
  RETURN_IF_ERROR(files.status());
  for (const Defined& defined : *files) {
    if (defined.kind == "service") PrintLine("service " + Printable(defined.id));
    for (const coord::consul::Check& check : defined.checks) PrintLine(check.type + " check " + Printable(check.id));
  }
  return Status::Ok();
}

}  // namespace

int RunAgent(const AgentArguments& arguments) {
  const Status status = arguments.validate ? ListDefinitions(arguments.definitions) : ServeAsAgent(arguments);
  return status.ok() ? kExitGood : FailToRun("agent", Printable(status.message()));
}

}  // namespace quorate::cli::consul
