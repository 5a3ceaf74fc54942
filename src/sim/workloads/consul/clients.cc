#include "sim/workloads/consul/clients.h"

#include <string>
#include <vector>

#include "base/time_units.h"
#include "sim/core/history.h"

namespace quorate::sim::consul {
namespace {

constexpr std::uint64_t kThinkTimeMaxNs = 150 * kMillisecond;
constexpr std::uint64_t kResponsesPerClientMin = 30;  // An average. A run with fewer proves nothing.

std::string JsonField(const std::string& name, const std::string& text) {
  return '"' + name + "\":\"" + text + '"';
}

}  // namespace

Clients::Clients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : cluster_(cluster),
      random_(SeededRandom::ForPurpose(seed, "consul")),
      count_(random_.Between(scenario.consul.low, scenario.consul.high)),
      frontends_(seed, cluster) {}

void Clients::Start() {
  for (std::uint64_t client = 0; client < count_; ++client) ScheduleNextStep(client);
}

void Clients::ScheduleNextStep(std::uint64_t client) {
  cluster_.scheduler().After(random_.Below(kThinkTimeMaxNs), kSimulator, [this, client] {
    if (stopped_) return;
    ScheduleNextStep(client);
    const std::uint64_t draw = random_.Below(100);
    if (draw < 4) return WriteKey();
    if (draw < 9) return WriteCatalog();
    if (draw < 50) return lock_clients_.DoRandomAction(client);
    query_clients_.Read();
  });
}

void Clients::WriteKey() {
  const std::string key = Numbered("kv/data/", random_.Below(3)), value = Numbered("v", random_.Below(2));
  frontends_.Send(random_.Pick(std::vector<net::HttpRequest>{{"PUT", key, value},
                                                             {"PUT", key + "?cas=0", value},
                                                             {"PUT", "kv/lock/0", value},
                                                             {"DELETE", key, ""},
                                                             {"DELETE", "kv/data/?recurse", ""}}));
}

void Clients::WriteCatalog() {
  const std::string service = Numbered("service", random_.Below(2)), check = Numbered("check", random_.Below(2));
  std::string body = "{" + JsonField("Node", Numbered("host", random_.Below(2)));
  if (random_.Chance(300)) {
    if (random_.Chance(800))
      body += "," + (random_.Chance(700) ? JsonField("ServiceID", service) : JsonField("CheckID", check));
    return frontends_.Send({"PUT", "catalog/deregister", body + "}"});
  }
  body += "," + JsonField("Address", random_.Chance(800) ? "192.0.2.1" : "192.0.2.2");
  if (random_.Chance(500)) body += R"(,"Service":{)" + JsonField("Service", service) + "}";
  body += R"(,"Check":{)" + JsonField("CheckID", check) + "," +
          JsonField("Status", random_.Chance(750) ? "passing" : "critical");
  if (random_.Chance(400)) body += "," + JsonField("ServiceID", service);
  frontends_.Send({"PUT", "catalog/register", body + "}}"});
}

bool Clients::HasEnoughCoverage() const {
  return count_ == 0 || (query_clients_.responses() >= kResponsesPerClientMin * count_ && lock_clients_.grants() != 0);
}

void Clients::CheckAtEnd() {
  Monitor& monitor = cluster_.monitor();
  if (monitor.model().consul().HasSessions())
    monitor.Report("consul-session", "a session still exists long after its TTL in a healed cluster");
  if (HasEnoughCoverage()) return;
  monitor.Report("effort", Numbered("Consul's clients got ", query_clients_.responses()) +
                               Numbered(" answers and ", lock_clients_.grants()) + " locks");
}

}  // namespace quorate::sim::consul
