#include "cli/consul_compat/switching/dry_run.h"

#include <cstdio>
#include <utility>
#include <vector>

#include "cli/consul_compat/switching/local_consul.h"
#include "frontend/consul/migration/records.h"
#include "frontend/consul/parse.h"
#include "node/process/switch_pause.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kConsulSwitchPauseNs = 7 * kSecond;  // As measured, and rounded up.

// Returns the proxies, gateways, native services and intentions. A list that the token may not read counts as empty.
std::vector<std::string> FindUsersOfMesh(const LocalConsul& consul) {
  std::vector<std::string> users;
  if (const Result<std::string> services = consul.Get("internal/ui/services"); services.ok()) {
    frontend::consul::Input input(*services);
    for (const frontend::consul::Value& service : input.root().Items()) {
      const std::string kind = service["Kind"].Text();
      if ((!kind.empty() && kind != "typical") || service["ConnectNative"].Bool())
        users.push_back(service["Name"].Text());
    }
  }
  if (const Result<std::string> intentions = consul.Get("connect/intentions"); intentions.ok()) {
    frontend::consul::Input input(*intentions);
    for (const frontend::consul::Value& intention : input.root().Items())
      users.push_back(intention["SourceName"].Text() + " => " + intention["DestinationName"].Text());
  }
  return users;
}

std::vector<server::RenewedClaim> ParseSessionsWithTtl(const std::string& list) {
  std::vector<server::RenewedClaim> claims;
  frontend::consul::Input input(list);
  for (const frontend::consul::Value& json : input.root().Items()) {
    const coord::consul::Session session = frontend::consul::ParseSession(json);
    if (session.ttl_ns != 0)
      claims.push_back({Printable("session " + session.id + " on " + session.node), session.ttl_ns});
  }
  return claims;
}

}  // namespace

// `consul validate` must not fail for ignored settings, because unit files run it at each start.
int DryRunConsulAgent(const ConsulConfig& config, const std::string& token) {
  for (const std::string& warning : config.warnings) std::fputs((Printable(warning) + "\n").c_str(), stderr);
  std::vector<server::IgnoredSetting> ignored = config.agent.ignored_settings;
  const Result<LocalConsul> consul = LocalConsul::Open(config, token);
  const Result<std::string> sessions = consul.ok() ? consul->Get("session/list") : consul.status();
  if (const std::vector<std::string> users = sessions.ok() ? FindUsersOfMesh(*consul) : std::vector<std::string>();
      !users.empty()) {
    const std::string list = frontend::consul::migration::ListSomeNames("there is no service mesh for", users);
    server::AddUnlessAccepted({"connect.enabled", Printable(list)}, &ignored);
  }

  std::string text = ignored.empty() ? "verdict: this agent can be switched\n" : server::DescribeForDryRun(ignored);
  if (!sessions.ok()) {
    text +=
        "not checked: the sessions, and whether the mesh is in use (" + Printable(sessions.status().message()) + ")\n";
  } else {
    text += server::DescribePause(kConsulSwitchPauseNs, ParseSessionsWithTtl(*sessions));
    if (config.member.api.acl.enabled && token.empty())
      text += "Set CONSUL_HTTP_TOKEN, or ACLs hide sessions and services.\n";
  }
  std::fputs(text.c_str(), stdout);
  return ignored.empty() ? 0 : 1;
}

}  // namespace quorate::cli::consul
