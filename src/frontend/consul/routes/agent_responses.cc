#include "frontend/consul/routes/agent_responses.h"

#include <string_view>
#include <utility>

#include "base/hex.h"
#include "base/quantities.h"
#include "base/sha256.h"
#include "frontend/consul/routes/format.h"

namespace quorate::frontend::consul {
namespace {

constexpr char kNodeMaintenance[] = "_node_maintenance";
constexpr char kServiceMaintenance[] = "_service_maintenance:";

struct AggregatedHealth {
  int code = 200;
  std::string status = kPassing;
};

// HealthAggregator computes the overall health of each instance. It is fastest if the instances are ordered by node.
class HealthAggregator {
 public:
  AggregatedHealth Aggregate(const Instance& instance) {
    if (maintenance_.Matches(instance)) return {503, "maintenance"};
    if (critical_.Matches(instance)) return {503, kCritical};
    return warning_.Matches(instance) ? AggregatedHealth{429, kWarning} : AggregatedHealth();
  }

 private:
  CheckMatcher maintenance_{
      [](const Check* check) { return check->id == kNodeMaintenance || check->id.starts_with(kServiceMaintenance); }};
  CheckMatcher critical_{[](const Check* check) {
    return check->id != kSerfHealth && check->status != kPassing && check->status != kWarning;
  }};
  CheckMatcher warning_{[](const Check* check) { return check->id != kSerfHealth && check->status == kWarning; }};
};

void WriteHealth(Output& out, const Instance& instance, const AggregatedHealth& aggregated) {
  constexpr std::string_view kNoDefinition =
      R"({"Interval":"0s","Timeout":"0s","DeregisterCriticalServiceAfter":"0s","HTTP":"","Header":null,)"
      R"("Method":"","Body":"","TLSSkipVerify":false,"TCP":""})";
  WriteAgentJson(out.Object().Text("AggregatedStatus", aggregated.status).Key("Service"), *instance.service);
  out.Array("Checks");
  instance.AnyCheck([&](const Check* check) {
    if (check->id == kSerfHealth) return false;
    Check untyped_check = *check;
    untyped_check.type.clear();
    WriteAgentJson(out, untyped_check, instance.service, kNoDefinition, EmptyTags::kNull);
    return out.full();
  });
  out.End().End();
}

}  // namespace

net::HttpResponse ServiceHealth::Summarize(bool as_text) const {
  if (!by_name && instances.empty()) {
    const std::string reason = "ServiceId " + name_or_id + " not found";
    return {404, "application/json", Output().Text({}, reason).Take(), {{"X-Consul-Reason", reason}}};
  }
  AggregatedHealth worst{404, "ServiceName " + name_or_id + " Not Found"};
  HealthAggregator health;
  for (const Instance& instance : instances) {
    if (AggregatedHealth current = health.Aggregate(instance); worst.code == 404 || current.code > worst.code)
      worst = std::move(current);
  }
  net::HttpHeaders headers{{"X-Consul-Reason", worst.status}, {"X-Content-Type-Options", "nosniff"}};
  return {worst.code, as_text ? "text/plain" : "application/json", worst.status, std::move(headers)};
}

void ServiceHealth::WriteDetails(Output& out) const {
  if (by_name) out.Array();
  if (!by_name && instances.empty()) out.Raw({}, R"({"AggregatedStatus":"critical","Service":null,"Checks":null})");
  HealthAggregator aggregator;
  for (auto current = instances.begin(); current != instances.end() && !out.full(); ++current)
    WriteHealth(out, *current, aggregator.Aggregate(*current));
}

Check MaintenanceCheck(const std::string& node, const std::string& service_id, const std::string& reason) {
  const bool of_node = service_id.empty();
  const std::string default_reason = std::string("Maintenance mode is enabled for this ") +
                                     (of_node ? "node" : "service") +
                                     ", but no reason was provided. This is a default message.";
  return {.node = node,
          .id = of_node ? kNodeMaintenance : kServiceMaintenance + service_id,
          .name = of_node ? "Node Maintenance Mode" : "Service Maintenance Mode",
          .status = kCritical,
          .notes = reason.empty() ? default_reason : reason,
          .service_id = service_id,
          .type = "maintenance"};
}

std::string ContentHashOf(const Service& service) {
  Output out;
  WriteAgentJson(out, service);
  return HexBytes(Sha256::Of(out.Take()).substr(0, 8));
}

std::string VersionJson(const std::string& version) {
  Output out;
  out.Object().Text("SHA", "quorate").Text("BuildDate", "").Text("HumanVersion", version).Text("FIPS", "");
  return out.Take();
}

bool IsAgentTokenKind(const std::string& kind) {
  for (const std::string name :
       {"agent", "agent_master", "agent_recovery", "replication", "config_file_service_registration"}) {
    if (kind == name || kind == "acl_" + name + "_token") return true;
  }
  return kind == "default" || kind == "acl_token" || kind == "dns";
}

void WritePorts(Output& out, const Strings& dns_addresses) {
  constexpr int kClosed = -1;
  const std::string first = dns_addresses.empty() ? "" : dns_addresses.front();
  out.Signed("DNSPort", ParseInteger<int>(first.substr(first.rfind(':') + 1)).value_or(kClosed)).Array("DNSAddrs");
  for (const char* scheme : {"tcp://", "udp://"}) {
    for (const std::string& address : dns_addresses) out.Text({}, scheme + address);
  }
  out.End().Signed("GRPCPort", kClosed).Signed("GRPCTLSPort", kClosed);  // Only the service mesh uses gRPC.
}

}  // namespace quorate::frontend::consul
