#include "cli/consul_compat/switching/local_consul.h"

#include <utility>

#include "agent/server/consul_server.h"
#include "base/quantities.h"
#include "toolkit/blocking_http.h"

namespace quorate::cli::consul {

Result<LocalConsul> LocalConsul::Open(const ConsulConfig& config, std::string token) {
  const AgentArguments& agent = config.agent;
  const std::vector<std::string_view> addresses = SplitList(agent.listen.empty() ? agent.listen_https : agent.listen);
  if (addresses.empty()) return Status::FailedPrecondition("Consul has neither an HTTP nor an HTTPS port here");
  const std::string_view text = addresses.front();
  const bool is_socket_file = text.starts_with(env::kSocketFileScheme);
  ASSIGN_OR_RETURN(const env::HostPort bound, is_socket_file ? env::ParseSocketFile(text) : env::ParseHostPort(text));

  LocalConsul consul;
  const env::HostPort address = LocalAddressOf(bound);
  consul.endpoint_ = {address.host, address.port};
  consul.arguments_.connection.endpoints = is_socket_file ? address.host : address.ToString();
  consul.arguments_.token = std::move(token);
  if (!agent.listen.empty() || is_socket_file) return consul;

  // The address is this host's own, and the agent's certificate need not name it.
  env::TlsOptions& tls = consul.arguments_.tls.emplace();
  tls.skip_verify = true;
  tls.certificate_file = agent.https.certificate_file;
  tls.key_file = agent.https.key_file;
  ASSIGN_OR_RETURN(consul.endpoint_.tls, env::TlsContext::Open(tls));
  return consul;
}

Result<std::string> LocalConsul::Get(const std::string& path, double timeout_seconds) const {
  return BodyOf(
      SendHttp(endpoint_, {"GET", "/v1/" + path, "", {{"x-consul-token", arguments_.token}}}, timeout_seconds));
}

}  // namespace quorate::cli::consul
