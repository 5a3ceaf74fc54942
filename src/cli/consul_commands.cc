#include "cli/consul_commands.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "agent/agent.h"
#include "cli/common/connection_flags.h"
#include "import/consul/import.h"

namespace quorate::cli::consul {
namespace {

// Adds the token and TLS flags for one set of servers. `flag_prefix` is "--" or "--from-".
void AddServersOptions(CLI::App& command, const std::string& flag_prefix, const std::string& server_description,
                       ServerPoolArguments* servers) {
  servers->connection.endpoints.clear();
  command.add_option(flag_prefix + "token-file", servers->token_file,
                     "file with the ACL token to send to " + server_description);
  command.add_option(flag_prefix + "cacert", servers->connection.cacert,
                     "PEM CA certificates used to verify " + server_description + ", for TLS");
  command.add_option(flag_prefix + "cert", servers->connection.cert,
                     "PEM client certificate to present to " + server_description);
  command.add_option(flag_prefix + "key", servers->connection.key, "private key of the client certificate");
  if (flag_prefix == "--") UseTlsVariables(command);
}

void AddAgentNodeOptions(CLI::App& command, AgentArguments* arguments) {
  command.add_option("--server-name", arguments->servers.server_name,
                     "name that the members' certificates must have (default: the address dialed)");
  command.add_option("--node-id", arguments->node_id, "node id, a UUID (default: generated once and stored)");
  command
      .add_option("--sync-interval", arguments->sync_seconds,
                  "compare the services and checks with the catalog this often")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  command.add_flag("--enable-local-script-checks", arguments->enable_local_script_checks,
                   "run the script checks that the config files define");
  command.add_flag("--leave-on-terminate", arguments->leave_on_terminate, "deregister the node on SIGTERM");
  command.add_flag("--leave-on-interrupt", arguments->leave_on_interrupt, "deregister the node on SIGINT");
}

void AddAgentPortOptions(CLI::App& command, AgentArguments* arguments) {
  command.add_option("--listen-https", arguments->listen_https, "addresses that serve the API with TLS: host:port,...");
  command.add_option("--https-cert", arguments->https.certificate_file, "PEM certificate of the HTTPS addresses");
  command.add_option("--https-key", arguments->https.key_file, "private key of that certificate");
  command.add_option("--https-client-ca", arguments->https.ca_file,
                     "require HTTPS clients to present a certificate from these PEM CAs");
  command.add_option("--listen-dns", arguments->listen_dns, "addresses that serve DNS over UDP and TCP: host:port,...");
  command.add_option("--dns", arguments->dns, "DNS settings, as for `quorate serve`; may be repeated");
  command.add_option("--recursor", arguments->recursors, "resolver for other domains: host[:port]; may be repeated")
      ->allow_extra_args(false);
}

}  // namespace

void AddAgent(CLI::App& app, Action* action) {
  CLI::App* const command =
      app.add_subcommand("agent", "Run a host agent with a local Consul port, health checks and a heartbeat.");
  const auto arguments = std::make_shared<AgentArguments>();
  command->add_option("--servers", arguments->servers.connection.endpoints, "the members' Consul ports: host:port,...");
  command->add_option("--data-dir", arguments->data_dir,
                      "directory where the agent stores its node id, services and checks");
  command->add_option("--listen", arguments->listen, "addresses the agent listens on: host:port or unix://PATH,...")
      ->capture_default_str();
  command->add_option("--node", arguments->node, "node name in the catalog (default: the host name)");
  command->add_option("--advertise", arguments->advertise,
                      "node address in the catalog (default: the local address used to reach the servers)");
  command->add_option("--node-meta", arguments->node_meta, "node metadata, as KEY=VALUE; may be repeated")
      ->allow_extra_args(false);
  command
      ->add_option("--config-dir,--config-file", arguments->definitions,
                   "HCL or JSON file, or directory of them, that defines services and checks; may be repeated")
      ->allow_extra_args(false);
  command->add_flag("--validate", arguments->validate, "list the services and checks in the config files, then exit");
  command->add_option("--ttl", arguments->ttl_seconds, "consider the host dead after this long without a heartbeat")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  command->add_option("--check-networks", arguments->check_networks,
                      "networks that health checks may connect to (default: all except link-local and cloud "
                      "metadata addresses)");
  command->add_option("--from-dir", arguments->from_dir,
                      "data directory of the Consul agent of this host, whose registrations to share");
  command->add_option("--default-token-file", arguments->default_token_file,
                      "file with the ACL token for requests that have none");
  AddServersOptions(*command, "--", "the members", &arguments->servers);
  AddAgentNodeOptions(*command, arguments.get());
  AddAgentPortOptions(*command, arguments.get());
  command->footer(
      "SIGHUP reloads the config files. Stopping the agent deregisters nothing; use\n"
      "/v1/agent/leave or --leave-on-terminate for that.\n"
      "Examples:\n"
      "  quorate agent --servers a:8500,b:8500 --data-dir agent --config-dir consul.d\n"
      "  quorate agent --validate --config-dir consul.d");
  command->callback([arguments, action] {
    *action = [arguments] {
      const Status space = RefuseSelectedSpace("--servers");
      return space.ok() ? RunAgent(*arguments) : FailToRun("agent", space.message());
    };
  });
}

void AddImport(CLI::App& parent, Action* action) {
  CLI::App* const command = parent.add_subcommand("consul", "Import a Consul datacenter, including its sessions.");
  const auto arguments = std::make_shared<ImportArguments>();
  CLI::Option* const servers = command->add_option("SERVERS", arguments->from.connection.endpoints,
                                                   "HTTP ports of the old servers: host:port,...");
  command->add_option("--from-snapshot", arguments->snapshot, "import this file from Consul's `consul snapshot save`")
      ->excludes(servers);
  command
      ->add_option("--to", arguments->to.connection.endpoints, "Consul ports of the destination cluster: host:port,...")
      ->required();
  command
      ->add_option("--from-dir", arguments->directories,
                   "data directory of an old server whose checks to import; repeat for each server")
      ->allow_extra_args(false);
  command->add_flag("--once", arguments->once, "copy once and exit, without following changes");
  command->add_flag("--finish", arguments->finish, "copy nothing, and declare the copy of an aborted import complete");
  command->add_flag("--replace", arguments->replace, "discard the destination's existing keys, sessions and catalog");
  command
      ->add_option("--grace", arguments->grace_seconds, "fail a host that has no new agent this long after the import")
      ->check(CLI::Range(10.0, 31536000.0))
      ->capture_default_str();
  command->add_flag("--drop-unsupported", arguments->drop_unsupported,
                    "import even if Consul has fields or records that cannot be kept");
  command->add_flag("--json", arguments->json, "print one JSON object per line");
  AddServersOptions(*command, "--", "the members", &arguments->to);
  AddServersOptions(*command, "--from-", "Consul", &arguments->from);
  command->footer(
      "Copies and verifies keys, sessions, the catalog, queries and ACLs, then follows\n"
      "changes. To finish, stop all writes to Consul and press Ctrl-C. SIGTERM aborts.\n"
      "Examples:\n"
      "  quorate import consul a:8500,b:8500,c:8500 --to a:8510,b:8510,c:8510\n"
      "  quorate import consul --from-snapshot backup.snap --to a:8500");
  command->callback([arguments, action] {
    *action = [arguments] {
      if (arguments->from.connection.endpoints.empty() && arguments->snapshot.empty() && !arguments->finish)
        return FailToRun("import consul", "name the old SERVERS, or a file with --from-snapshot");
      const Status space = RefuseSelectedSpace("--to");
      return space.ok() ? RunImport(*arguments) : FailToRun("import consul", space.message());
    };
  });
}

}  // namespace quorate::cli::consul
