#include "cli/zookeeper_compat/probe.h"

#include <cstdio>
#include <utility>

#include "base/quantities.h"
#include "env/posix/listen_sockets.h"
#include "node/config/zoo_cfg.h"
#include "node/config/zookeeper/auth_settings.h"
#include "node/config/zookeeper/jvm_flags.h"
#include "node/config/zookeeper/server_lines.h"
#include "toolkit/settings.h"
#include "toolkit/zookeeper/connection.h"

namespace quorate::cli::zookeeper {
namespace {

namespace settings = server::zookeeper;

constexpr Milliseconds kProbeTimeout{5'000};

// The probe presents the key store of CLIENT_JVMFLAGS, or else the server's own. It does not verify the server, whose
// certificate rarely names localhost, and sends nothing secret.
Result<client::Endpoint> SecureEndpoint(settings::Properties properties) {
  settings::ReadJvmFlags("CLIENT_JVMFLAGS", settings::JvmFlags::kOverriddenByFile, &properties);
  settings::AuthSettings auth;
  settings::ReadTls(properties, &auth);
  RETURN_IF_ERROR(properties.status());
  if (!auth.listen_secure) return Status::InvalidArgument("the file names no port for clients");
  env::TlsOptions options = auth.tls->options();
  options.skip_verify = true;
  ASSIGN_OR_RETURN(const std::shared_ptr<env::TlsContext> tls, env::TlsContext::Open(std::move(options)));
  return client::Endpoint{auth.listen_secure->host, auth.listen_secure->port, tls};
}

Result<client::Endpoint> ClientEndpointOf(const std::string& zoo_cfg) {
  Settings given;
  given.flags.zoo_cfg = zoo_cfg;
  given.origins["zoo-cfg"] = "FILE";
  RETURN_IF_ERROR(LoadSettings("", &given));
  server::ServeFlags& flags = given.flags;
  // The server may be a ZooKeeper whose data has not been imported.
  flags.zookeeper += flags.zookeeper.empty() ? "awaitImport=false" : ",awaitImport=false";
  ASSIGN_OR_RETURN(settings::Properties properties, settings::LoadProperties(&flags));
  if (flags.listen_zookeeper.empty()) return SecureEndpoint(std::move(properties));
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> endpoints, client::ParseEndpoints(flags.listen_zookeeper));
  return endpoints.front();
}

// Prints the first line of the answer that starts with `expected`.
int Probe(const std::string& zoo_cfg, std::string_view word, const std::string& expected) {
  Result<client::Endpoint> server = ClientEndpointOf(zoo_cfg);
  if (!server.ok()) {
    std::fprintf(stderr, "quorate zookeeper: %s\n", server.status().message().c_str());
    return 1;
  }
  const bool wildcard = settings::IsAnyHost(server->host);
  // A minimal container may be unable to resolve "localhost".
  if (wildcard) server->host = env::AvailableLoopback(server->host.contains(':') ? "::1" : "127.0.0.1");
  std::printf("Client port found: %d. Client address: %s. Client SSL: %s.\n", server->port,
              wildcard ? "localhost" : server->host.c_str(), server->tls ? "true" : "false");
  const Result<std::unique_ptr<Connection>> connection = Connection::Dial(*server, kProbeTimeout);
  const Status sent = connection.ok() ? (*connection)->Send(word) : connection.status();
  const std::string answer = "\n" + (sent.ok() ? (*connection)->ReceiveText() : sent.message());
  if (const std::size_t at = answer.find("\n" + expected); at != std::string::npos) {
    std::puts(answer.substr(at + 1, answer.find('\n', at + 1) - at - 1).c_str());
    return 0;
  }
  std::fprintf(stderr, "%s\n", std::string(Trim(answer)).c_str());
  std::puts("Error contacting service. It is probably not running.");
  return 1;
}

}  // namespace

int RunServerStatus(const std::string& zoo_cfg) {
  return Probe(zoo_cfg, "srvr", "Mode: ");
}

int RunRuok(const std::string& zoo_cfg) {
  return Probe(zoo_cfg, "ruok", "imok");
}

}  // namespace quorate::cli::zookeeper
