// The checks for what is left to do after a switch from etcd, ZooKeeper or Consul.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "monitor/health/diagnosis.h"
#include "node/process/ignored_setting.h"

namespace quorate::server::health {
namespace {

Remedy AcceptSettingsRemedy() {
  return {Concat("Remove each setting once nothing depends on it. To keep one, name it in ", kAcceptIgnoredVariable,
                 " and restart")};
}

void CheckIgnoredSettings(const HealthReport& member, Findings* out) {
  if (member.ignored_settings.empty()) return;
  out->push_back(
      {Severity::kWarning,
       Check::kSettings,
       member.name,
       Concat(member.name, " has settings that health, safety or access may depend on, and that have no effect"),
       {AcceptSettingsRemedy()},
       member.ignored_settings});
}

std::string CountHosts(std::int64_t count, const std::string& space) {
  const std::string place = space == "default" ? "" : space.empty() ? " of a space" : " of space " + space;
  return Concat(count, count == 1 ? " Consul host" : " Consul hosts", place);
}

void CheckConsulHosts(const ConsulHosts& hosts, Findings* out) {
  if (hosts.waiting_count > 0) {
    out->push_back({Severity::kWarning,
                    Check::kAgents,
                    "",
                    Concat("the import has left ", CountHosts(hosts.waiting_count, hosts.space),
                           " without an agent: programs there have no service, and nothing runs their checks"),
                    {{"Replace Consul's agent on each host (docs/guide/from-consul.md)"},
                     {"Or deregister a host that will get no agent",
                      "curl -X PUT -d '{\"Node\": \"NAME\"}' HOST:8500/v1/catalog/deregister"}},
                    hosts.waiting});
  }
  if (hosts.ignoring_count > 0) {
    out->push_back({Severity::kWarning,
                    Check::kSettings,
                    "",
                    Concat("settings that health, safety or access may depend on have no effect on ",
                           CountHosts(hosts.ignoring_count, hosts.space)),
                    {{"To see what happens instead, run this on a host", "consul agent -dry-run -config-dir DIR"},
                     AcceptSettingsRemedy()},
                    hosts.ignoring});
  }
}

}  // namespace

void CheckSwitch(const ClusterHealth& cluster, Findings* out) {
  // Every replica of a space reports the same hosts, but only the member that refused an agent knows of its conflict.
  std::map<std::string, const ConsulHosts*> by_space;
  std::set<std::string> conflicts;
  for (const HealthReport& member : cluster.reports()) {
    CheckIgnoredSettings(member, out);
    for (const ConsulHosts& hosts : member.consul_hosts) {
      const ConsulHosts*& best = by_space[hosts.space];
      if (best == nullptr ||
          hosts.waiting.size() + hosts.ignoring.size() > best->waiting.size() + best->ignoring.size())
        best = &hosts;
      conflicts.insert(hosts.id_conflicts.begin(), hosts.id_conflicts.end());
    }
  }

  for (const auto& [space, hosts] : by_space) CheckConsulHosts(*hosts, out);
  if (conflicts.empty()) return;
  out->push_back(
      {Severity::kWarning,
       Check::kAgents,
       "",
       "several Consul hosts have the same node id, as happens when they are made from one machine image",
       {{"On each host that cannot join, stop the agent, remove the setting node_id, the file node-id and the "
         "folder agent from its data directory, and start it again"}},
       {conflicts.begin(), conflicts.end()}});
}

}  // namespace quorate::server::health
