#include "cli/consul_commands.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "cli/agent/agent.h"
#include "cli/import/consul/import.h"

namespace quorate::cli::consul {
namespace {

// Adds the token and TLS flags for one set of servers. `flag_prefix` is "--" or "--from-".
void AddServersOptions(CLI::App& command, const std::string& flag_prefix, const std::string& server_description,
                       ServerPoolArguments* servers) {
  servers->connection.endpoints.clear();
  command.add_option(flag_prefix + "token-file", servers->token_file,
                     "a file with the ACL token to show to " + server_description);
  command.add_option(flag_prefix + "cacert", servers->connection.cacert,
                     "PEM certificates of the CAs of " + server_description + ", for TLS");
  command.add_option(flag_prefix + "cert", servers->connection.cert,
                     "PEM certificate to show to " + server_description);
  command.add_option(flag_prefix + "key", servers->connection.key, "its key");
}

}  // namespace

void AddAgent(CLI::App& app, Action* action) {
  CLI::App* const command = app.add_subcommand("agent", "Give a host a local Consul port, checks and a heartbeat.");
  const auto arguments = std::make_shared<AgentArguments>();
  command->add_option("--servers", arguments->servers.connection.endpoints, "the members' Consul ports: host:port,...");
  command->add_option("--data-dir", arguments->data_dir, "where it remembers its checks");
  command->add_option("--listen", arguments->listen, "its own port: host:port or unix://PATH,...")
      ->capture_default_str();
  command->add_option("--node", arguments->node, "its name in the catalogue; without it, the host's");
  command->add_option("--advertise", arguments->advertise,
                      "its address there; without it, the one that reaches the servers");
  command->add_option("--node-meta", arguments->node_meta, "KEY=VALUE; once for each")->allow_extra_args(false);
  command
      ->add_option("--config-dir,--config-file", arguments->definitions,
                   "services and checks: a JSON file, or a folder of them; once for each")
      ->allow_extra_args(false);
  command->add_flag("--validate", arguments->validate, "list what those files define, and end");
  command->add_option("--ttl", arguments->ttl_seconds, "after so long without a heartbeat the host counts as dead")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  command->add_option("--check-networks", arguments->check_networks,
                      "whom checks may call; without it, all but link-local addresses");
  command->add_option("--from-dir", arguments->from_dir,
                      "the data directory of the Consul agent whose checks it takes over");
  command->add_option("--default-token-file", arguments->default_token_file,
                      "a file with the token for requests that have none");
  AddServersOptions(*command, "--", "the members", &arguments->servers);
  command->footer(
      "HUP reads the files again. Its end deregisters nothing: /v1/agent/leave does.\n"
      "Examples:\n"
      "  quorate agent --servers a:8500,b:8500 --data-dir agent --config-dir consul.d\n"
      "  quorate agent --validate --config-dir consul.d");
  command->callback([arguments, action] { *action = [arguments] { return RunAgent(*arguments); }; });
}

void AddImport(CLI::App& parent, Action* action) {
  CLI::App* const command = parent.add_subcommand("consul", "Take over a Consul datacenter, with its sessions.");
  const auto arguments = std::make_shared<ImportArguments>();
  command->add_option("SERVERS", arguments->from.connection.endpoints, "HTTP ports of the old servers: host:port,...")
      ->required();
  command
      ->add_option("--to", arguments->to.connection.endpoints,
                   "Consul ports of the cluster that takes it: host:port,...")
      ->required();
  command
      ->add_option("--from-dir", arguments->directories,
                   "the data directory of an old server, for the checks that it runs; once for each")
      ->allow_extra_args(false);
  command->add_flag("--once", arguments->once, "copy and end, without following");
  command->add_flag("--replace", arguments->replace, "give up the keys, sessions and catalogue that the cluster has");
  command->add_flag("--json", arguments->json, "one JSON object per line, for scripts");
  AddServersOptions(*command, "--", "the members", &arguments->to);
  AddServersOptions(*command, "--from-", "Consul", &arguments->from);
  command->footer(
      "Copies keys, sessions, the catalogue, queries and ACLs, checks them and follows.\n"
      "Then keep Consul's clients from writing and press Ctrl-C. TERM breaks off.\n"
      "Examples:\n"
      "  quorate import consul a:8500,b:8500,c:8500 --to a:8510,b:8510,c:8510");
  command->callback([arguments, action] { *action = [arguments] { return RunImport(*arguments); }; });
}

}  // namespace quorate::cli::consul
