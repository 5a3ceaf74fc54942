// ConsulConfig holds the validated settings of `consul agent`, from Consul's flags and configuration files, with
// Consul's defaults. docs/reference/consul-agent.md lists the settings. All types here are plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/agent.h"
#include "agent/config/go_flags.h"
#include "agent/config/merged_settings.h"
#include "base/log_setup.h"
#include "base/time_units.h"
#include "node/config/consul_settings.h"

namespace quorate::cli::consul {

// The TLS settings for traffic between agents: `tls.internal_rpc`, `tls.defaults` or the older top-level keys.
struct InternalTls {
  std::string ca_file, cert_file, key_file;
  bool verify_incoming = false, verify_outgoing = false, verify_server_hostname = false;
  bool auto_encrypt = false;  // `auto_encrypt.allow_tls` on a server, and `auto_encrypt.tls` on a client.
  bool only_tls13 = false;
  std::string ciphers;  // As in env::TlsOptions.

  bool enabled() const { return verify_incoming || verify_outgoing || auto_encrypt; }
};

struct ConsulConfig {
  bool server = false;
  bool dev = false;                    // Implies `server`, and a `bootstrap_expect` of one.
  std::uint32_t bootstrap_expect = 0;  // `bootstrap = true` counts as one.
  std::string data_dir;                // May be empty only with `dev`.
  std::string pid_file;
  std::string datacenter = "dc1", domain = "consul";  // In lower case, without a final dot.
  std::string bind_address = "0.0.0.0";
  std::string lan_address = "0.0.0.0";  // Where `lan_port` is bound: `serf_lan`, or else `bind_address`.
  std::uint16_t lan_port = 8301, server_port = 8300;
  std::vector<env::HostPort> join;    // From `retry_join` and `start_join`. The default port is `lan_port`.
  std::uint32_t raft_multiplier = 5;  // Scales the election timeout.
  std::string encrypt_key;            // The decoded bytes. Empty if there is no key.
  InternalTls tls;
  LogSetup log;
  bool audit = false;

  // The settings of a server's Consul API. The listen addresses are empty, because the agent serves the clients.
  server::consul::Settings member;
  // The agent's settings. `node` and `advertise` are always set. The server addresses, their TLS
  // settings, `data_dir` and `embedding` are not.
  AgentArguments agent;

  std::vector<std::string> warnings;  // To be logged once. They name the settings that have no effect.

  // A reload reads the files of `arguments` again, and compares them with `settings`.
  GoArguments arguments;
  MergedSettings settings;
};

}  // namespace quorate::cli::consul
