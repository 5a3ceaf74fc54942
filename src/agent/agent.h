// Implements `quorate agent` (docs/guide/discovery.md). The agent serves Consul's API and DNS on a host, owns the
// host's services and checks, runs those checks, and sends the host's heartbeat. It forwards other requests to the
// servers. It runs on the calling thread.
//
// By default, the agent deregisters nothing when it exits, so no session is lost if it restarts within its TTL.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "env/posix/tls_context.h"
#include "frontend/consul/options.h"
#include "net/http/browser_policy.h"
#include "node/process/ignored_setting.h"
#include "toolkit/consul/definitions.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

struct AgentFiles {
  std::vector<AgentDefinition> definitions;
  std::vector<WatchDefinition> watches;
};

// A reload that has been validated, but has changed nothing yet.
struct PreparedReload {
  std::vector<std::string> notices;  // For the operator, such as the settings that need a restart.
  std::function<void()> commit;
};

struct AgentArguments {
  ServerPoolArguments servers;
  std::string listen = "127.0.0.1:8500";
  std::string node, advertise;  // Detected automatically if empty.
  std::vector<std::string> node_meta, definitions;
  std::string data_dir, default_token_file;
  std::string from_dir;  // The data directory of the host's Consul agent (consul_files.h).
  std::string check_networks = "0.0.0.0/0,::/0,127.0.0.0/8,::1,0.0.0.0";
  double ttl_seconds = 10;
  double sync_seconds = 30;  // How often the agent compares its services and checks with the catalog.
  bool validate = false;

  std::string listen_https, listen_dns;  // Lists like `listen`. An empty list closes the port.
  env::TlsOptions https;
  net::HttpFilter http_filter;
  net::BrowserPolicy browsers;
  std::function<Status(const std::string& path)> on_socket_file;  // If set, called after each socket file is bound.
  std::string dns;  // The DNS settings, in the syntax of `quorate serve --dns`.
  std::vector<std::string> recursors;
  bool dns_cache = false;     // Answers from earlier responses while no server does.
  env::TlsOptions check_tls;  // The CAs that health checks trust, and the certificate that they show.
  std::string version = frontend::consul::kConsulVersion;  // The version of Consul that the agent reports.
  std::vector<server::IgnoredSetting> ignored_settings;
  std::string node_id;                    // If empty, the agent keeps a generated id in its data directory.
  coord::consul::Pairs tagged_addresses;  // These replace or add to the defaults, which repeat the node's address.
  bool adopts_entries = false;  // At its first start, the agent keeps the entries that its node has in the catalog.

  std::string agent_token, default_token;  // Each is used if its file is not given.
  std::string dns_token;           // Used for lookups instead of the default token, unless `dns` names a token file.
  std::string registration_token;  // For the definitions in files that have no token of their own.
  std::string recovery_token;      // May manage this agent, even without servers.
  // If set, a token's rights are not used for longer than this after a server has confirmed them.
  std::optional<std::uint64_t> token_ttl_ns;
  bool default_token_is_fallback = false;  // The default token stands in for a missing agent or registration token.
  std::string token_directory;             // If set, tokens that are set through the API are persisted there.
  bool acls_disabled = false;              // Lets a new agent accept registrations before it has ever reached a server.
  bool enable_local_script_checks = false;
  bool leave_on_terminate = false, leave_on_interrupt = false;

  // If set, it may return the JSON for a GET of `path` while no server answers.
  std::function<std::optional<std::string>(const std::string& path, bool may_read_agent)> describe_alone;
  // If set, it is polled while no server answers. Once it returns true, the agent exits, and the process goes on.
  std::function<bool()> should_yield;
  std::optional<AgentFiles> files;  // If set, replaces `definitions`.
  // If set, each reload calls it to update a copy of these arguments.
  std::function<Result<PreparedReload>(AgentArguments*)> prepare_reload;
  // If set, the agent reloads its files whenever the result of this function changes.
  std::function<std::string()> describe_files;
  // Where `consul agent` exchanges the servers' addresses with other agents (address_exchange.h).
  struct Lan {
    env::HostPort bind;
    std::vector<env::HostPort> seeds;
    std::string proof;
    bool answers = true;
    // A server sets these three. They are called on the agent's thread.
    std::function<bool()> needs_servers = nullptr;
    std::function<std::vector<env::HostPort>()> servers = nullptr;
    std::function<void(const env::HostPort&)> add_server = nullptr;
  };
  std::optional<Lan> lan;
  std::string node_secret;  // If empty, the agent keeps a generated secret in its data directory.

  // The agent runs on a thread of the member named `node`, which registers the node and its serfHealth check itself.
  // The agent then neither handles SIGTERM and SIGINT nor notifies the service manager.
  struct Embedding {
    std::function<void()> ready;     // Called once, when the agent listens on all its addresses.
    std::function<bool()> stopping;  // Polled. The agent exits once it returns true.
    std::function<Status()> leave;   // Blocks. Replaces the node's deregistration, after the request is authorized.
  };
  std::optional<Embedding> embedding;
};

int RunAgent(const AgentArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli::consul
