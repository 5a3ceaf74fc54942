#include "agent/catalog_requests.h"

#include <tuple>

#include "agent/local_change.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/format.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli::consul {
namespace {

void WriteCheckToRegister(frontend::consul::Output& out, const coord::consul::Check& check) {
  const coord::consul::CheckDefinition& definition = check.definition;
  out.Object().Text("CheckID", check.id).Text("Name", check.name).Text("Notes", check.notes);
  out.Text("Status", check.status).Text("ServiceID", check.service_id);
  out.Text("HTTP", definition.http).Text("GRPC", definition.grpc);
  out.Text(frontend::consul::IsUdp(definition) ? "UDP" : "TCP", definition.tcp);
  if (check.type == "script") out.List("Args", {"script"});
  out.Text("AliasNode", definition.alias_node).Text("AliasService", definition.alias_service);
  out.Number("Interval", definition.interval_ns).Number("TTL", definition.ttl_ns);
  out.Number("DeregisterCriticalServiceAfter", definition.deregister_after_ns);
  out.Signed("OutputMaxSize", definition.output_max).End();
}

}  // namespace

void WriteServiceWithoutName(frontend::consul::Output& out, const coord::consul::Service& service) {
  out.Text("ID", service.id).Tags("Tags", service.tags);
  out.Text("Address", service.address);
  out.Signed("Port", service.ports.empty() ? service.port : 0);  // A registration must not have both.
  frontend::consul::WritePorts(out, "Ports", service).Map("Meta", service.meta);
  out.Bool("EnableTagOverride", service.tag_override);
  out.Object("Weights").Signed("Passing", service.weight_passing).Signed("Warning", service.weight_warning).End();
  out.Object("TaggedAddresses");
  for (const coord::consul::TaggedAddress& tagged : service.tagged_addresses)
    out.Key(tagged.tag).Object().Text("Address", tagged.address).Signed("Port", tagged.port).End();
  out.End();
}

CatalogRequest MakeServiceRegistration(const coord::consul::Service& service,
                                       const std::vector<coord::consul::Check>& checks) {
  frontend::consul::Output out;
  WriteServiceWithoutName(out.Object().Text("Name", service.name), service);
  out.Array("Checks");
  for (const coord::consul::Check& check : checks) WriteCheckToRegister(out, check);
  return {"agent/service/register?local-scripts", out.Take()};
}

CatalogRequest MakeCheckRegistration(const coord::consul::Check& check) {
  using frontend::consul::EscapeUrl;
  if (check.type == kMaintenanceType) {
    const std::string path =
        check.service_id.empty() ? "agent/maintenance" : "agent/service/maintenance/" + EscapeUrl(check.service_id);
    return {path + "?enable=true&reason=" + EscapeUrl(check.notes), ""};
  }
  frontend::consul::Output out;
  WriteCheckToRegister(out, check);
  return {"agent/check/register?local-scripts", out.Take()};
}

CatalogRequest MakeForeignCheckRegistration(coord::consul::Check check, const std::string& node) {
  check.node = node;
  check.service_tags = {};
  frontend::consul::Output out;
  frontend::consul::WriteJson(out.Object().Text("Node", node).Bool("SkipNodeUpdate", true).Key("Check"), check,
                              nullptr);
  return {"catalog/register", out.Take()};
}

bool IsSameService(const coord::consul::Service& local, const coord::consul::Service& in_catalog) {
  const auto equals = [&in_catalog](coord::consul::Service service) {
    service.node = in_catalog.node;
    service.create_index = in_catalog.create_index;
    service.modify_index = in_catalog.modify_index;
    return Pack(service).bytes == Pack(in_catalog).bytes;
  };
  if (equals(local)) return true;
  // A registration adds defaults that an adopted service may lack.
  const auto normalized = frontend::consul::ParseAgentService(MakeServiceRegistration(local, {}).body);
  return normalized.ok() && equals(normalized->service);
}

bool IsSameCheck(const coord::consul::Check& local, const coord::consul::Check& in_catalog) {
  const auto fields = [](const coord::consul::Check& check) {
    const coord::consul::CheckDefinition& definition = check.definition;
    return std::tie(check.name, check.notes, check.service_id, check.type, definition.ttl_ns, definition.alias_node,
                    definition.alias_service, definition.output_max);
  };
  if (local.type == kMaintenanceType) return in_catalog.status == coord::consul::kCritical;
  // The servers raise a short DeregisterCriticalServiceAfter to their minimum.
  const std::uint64_t wanted_ns = local.definition.deregister_after_ns;
  const std::uint64_t stored_ns = in_catalog.definition.deregister_after_ns;
  return in_catalog.run_by_agent && fields(local) == fields(in_catalog) && (wanted_ns == 0) == (stored_ns == 0) &&
         wanted_ns <= stored_ns;
}

}  // namespace quorate::cli::consul
