#include "agent/server/lone_agent.h"

#include "frontend/consul/options.h"
#include "toolkit/json.h"

namespace quorate::cli::consul {
namespace {

JsonObject SerfMemberOf(const ConsulConfig& config, const std::string& name, const env::HostPort& lan, bool is_server) {
  constexpr int kAlive = 1, kProtocol = 2;
  JsonObject tags, member;
  tags.Add("build", config.agent.version + ":quorate").Add("dc", config.datacenter);
  tags.Add("role", is_server ? "consul" : "node").Add("segment", "").Add("vsn", "2");
  member.Add("Name", name).Add("Addr", lan.host).Add("Port", int{lan.port});
  return member.Add("Tags", tags).Add("Status", kAlive).Add("ProtocolCur", kProtocol);
}

}  // namespace

std::optional<std::string> DescribeWithoutCluster(const ConsulConfig& config, const std::string& path,
                                                  const std::vector<ServerStatus>& other_servers, bool may_read_agent) {
  if (config.server && path == "/v1/status/leader") return "\"\"";
  if (config.server && path == "/v1/status/peers") return "[]";
  const frontend::consul::AclOptions& acl = config.member.api.acl;
  const JsonObject self =
      SerfMemberOf(config, config.agent.node, {config.agent.advertise, config.lan_port}, config.server);
  if (path == "/v1/agent/members") {
    if (acl.enabled) return "[]";
    std::string list = "[" + self.Line();
    for (const ServerStatus& other : other_servers)
      list += "," + SerfMemberOf(config, other.self.name, other.lan, true).Line();
    return list + "]";
  }
  if (path != "/v1/agent/self" || (acl.enabled && !acl.default_allow && !may_read_agent)) return std::nullopt;
  JsonObject settings, debug, stats;
  settings.Add("Datacenter", config.datacenter).Add("NodeName", config.agent.node).Add("Server", config.server);
  settings.Add("Version", config.agent.version).Add("Revision", "quorate");
  debug.Add("AdvertiseAddrLAN", config.agent.advertise).Add("ConnectEnabled", false);
  stats.Add("leader", "false").Add("leader_addr", "").Add("server", config.server ? "true" : "false");
  return JsonObject()
      .Add("Config", settings)
      .Add("DebugConfig", debug)
      .Add("Member", self)
      .Add("Stats", JsonObject().Add("consul", stats))
      .Line();
}

}  // namespace quorate::cli::consul
