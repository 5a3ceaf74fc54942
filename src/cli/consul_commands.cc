#include "cli/consul_commands.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "cli/agent/agent.h"
#include "cli/import/consul/import.h"

namespace quorate::cli::consul {
namespace {

// `begin`: "--" or "--from-".
void AddServersOptions(CLI::App& command, const std::string& begin, const std::string& whom,
                       ServersArguments* servers) {
  servers->connection.endpoints.clear();
  command.add_option(begin + "token-file", servers->token_file, "a file with the ACL token to show to " + whom);
  command.add_option(begin + "cacert", servers->connection.cacert,
                     "PEM certificates of the CAs of " + whom + ", for TLS");
  command.add_option(begin + "cert", servers->connection.cert, "PEM certificate to show to " + whom);
  command.add_option(begin + "key", servers->connection.key, "its key");
}

}  // namespace

void AddAgent(CLI::App& app, Action* action) {
  CLI::App* const command = app.add_subcommand("agent", "Give a host a local Consul port, checks and a heartbeat.");
  const auto all = std::make_shared<AgentArguments>();
  command->add_option("--servers", all->servers.connection.endpoints, "the members' Consul ports: host:port,...");
  command->add_option("--data-dir", all->data_dir, "where it remembers its checks");
  command->add_option("--listen", all->listen, "its own port: host:port or unix://PATH,...")->capture_default_str();
  command->add_option("--node", all->node, "its name in the catalogue; without it, the host's");
  command->add_option("--advertise", all->advertise, "its address there; without it, the one that reaches the servers");
  command->add_option("--node-meta", all->node_meta, "KEY=VALUE; once for each")->allow_extra_args(false);
  command
      ->add_option("--config-dir,--config-file", all->definitions,
                   "services and checks: a JSON file, or a folder of them; once for each")
      ->allow_extra_args(false);
  command->add_flag("--validate", all->validate, "list what those files define, and end");
  command->add_option("--ttl", all->ttl_seconds, "after so long without a heartbeat the host counts as dead")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  command->add_option("--check-networks", all->check_networks,
                      "whom checks may call; without it, all but link-local addresses");
  command->add_option("--from-dir", all->from_dir, "the data directory of the Consul agent whose checks it takes over");
  command->add_option("--default-token-file", all->default_token_file,
                      "a file with the token for requests that have none");
  AddServersOptions(*command, "--", "the members", &all->servers);
  command->footer(
      "HUP reads the files again. Its end deregisters nothing: /v1/agent/leave does.\n"
      "Examples:\n"
      "  quorate agent --servers a:8500,b:8500 --data-dir agent --config-dir consul.d\n"
      "  quorate agent --validate --config-dir consul.d");
  command->callback([all, action] { *action = [all] { return RunAgent(*all); }; });
}

void AddImport(CLI::App& parent, Action* action) {
  CLI::App* const command = parent.add_subcommand("consul", "Take over a Consul datacenter, with its sessions.");
  const auto all = std::make_shared<ImportArguments>();
  command->add_option("SERVERS", all->from.connection.endpoints, "HTTP ports of the old servers: host:port,...")
      ->required();
  command->add_option("--to", all->to.connection.endpoints, "Consul ports of the cluster that takes it: host:port,...")
      ->required();
  command
      ->add_option("--from-dir", all->directories,
                   "the data directory of an old server, for the checks that it runs; once for each")
      ->allow_extra_args(false);
  command->add_flag("--once", all->once, "copy and end, without following");
  command->add_flag("--replace", all->replace, "give up the keys, sessions and catalogue that the cluster has");
  command->add_flag("--json", all->json, "one JSON object per line, for scripts");
  AddServersOptions(*command, "--", "the members", &all->to);
  AddServersOptions(*command, "--from-", "Consul", &all->from);
  command->footer(
      "Copies keys, sessions, the catalogue, queries and ACLs, checks them and follows.\n"
      "Then keep Consul's clients from writing and press Ctrl-C. TERM breaks off.\n"
      "Examples:\n"
      "  quorate import consul a:8500,b:8500,c:8500 --to a:8510,b:8510,c:8510");
  command->callback([all, action] { *action = [all] { return RunImport(*all); }; });
}

}  // namespace quorate::cli::consul
