#include "frontend/consul/routes/format.h"

#include "base/quantities.h"
#include "coord/consul/check_tags.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

std::string_view JsonOf(EmptyTags empty_tags) {
  return empty_tags == EmptyTags::kNull ? "null" : "[]";
}

void WriteTaggedAddresses(Output& out, Output::Name name, const Service& service) {
  if (service.tagged_addresses.empty()) return;
  out.Object(name);
  for (const TaggedAddress& tagged : service.tagged_addresses)
    out.Key(tagged.tag).Object().Text("Address", tagged.address).Signed("Port", tagged.port).End();
  out.End();
}

Output& WriteWeights(Output& out, Output::Name name, const Service& service) {
  return out.Object(name).Signed("Passing", service.weight_passing).Signed("Warning", service.weight_warning).End();
}

// Quorate has no service mesh.
Output& WriteEmptyMeshFields(Output& out, Output::Name proxy, Output::Name connect) {
  return out.Raw(proxy, R"({"MeshGateway":{},"Expose":{}})").Raw(connect, "{}");
}

Output& BeginNode(Output& out, const Node& node) {
  out.Object().Text("ID", node.id).Text("Node", node.name).Text("Address", node.address);
  return out.Text("Datacenter", node.datacenter).Map("TaggedAddresses", node.tagged_addresses);
}

Output& BeginCheck(Output& out, const Check& check, const Service* service, EmptyTags empty_tags) {
  out.Object().Text("Node", check.node).Text("CheckID", check.id).Text("Name", check.name);
  out.Text("Status", check.status).Text("Notes", check.notes).Text("Output", check.output);
  out.Text("ServiceID", check.service_id).Text("ServiceName", check.service_name);
  return out.Tags("ServiceTags", TagsOf(check, service), JsonOf(empty_tags)).Text("Type", check.type);
}

void WriteDefinition(Output& out, const CheckDefinition& definition) {
  if (definition.interval_ns != 0) out.Text("Interval", FormatGoDuration(definition.interval_ns));
  if (definition.output_max != 0) out.Signed("OutputMaxSize", definition.output_max);
  if (definition.timeout_ns != 0) out.Text("Timeout", FormatGoDuration(definition.timeout_ns));
  if (definition.deregister_after_ns != 0)
    out.Text("DeregisterCriticalServiceAfter", FormatGoDuration(definition.deregister_after_ns));
  out.TextIfNotEmpty("HTTP", definition.http);
  if (definition.tls_skip_verify) out.Bool("TLSSkipVerify", true);
  out.TextIfNotEmpty("TLSServerName", ServerNameOf(definition));
  if (!FollowsRedirects(definition)) out.Bool("DisableRedirects", true);
  const Pairs header = HeaderOf(definition);
  for (std::size_t i = 0; i < header.size(); ++i) {
    const Pair& field = header[i];
    if (i == 0 || header[i - 1].name != field.name) (i == 0 ? out.Object("Header") : out.End()).Key(field.name).Array();
    out.Text({}, field.value);
  }
  if (!header.empty()) out.End().End();
  out.TextIfNotEmpty("Method", definition.method)
      .TextIfNotEmpty("Body", definition.body)
      .TextIfNotEmpty(IsUdp(definition) ? "UDP" : "TCP", definition.tcp)
      .TextIfNotEmpty("GRPC", definition.grpc);
  if (UsesTcpWithTls(definition)) out.Bool("TCPUseTLS", true);
  if (definition.grpc_tls) out.Bool("GRPCUseTLS", true);
  out.TextIfNotEmpty("AliasNode", definition.alias_node).TextIfNotEmpty("AliasService", definition.alias_service);
  if (definition.ttl_ns != 0) out.Number("TTL", definition.ttl_ns);
}

Output& BeginService(Output& out, const Service& service) {
  return out.Object().Text("ID", service.id).Text("Service", service.name);
}

}  // namespace

Output& WritePorts(Output& out, Output::Name name, const Service& service) {
  if (service.ports.empty()) return out;
  out.Array(name);
  for (const NamedPort& named : service.ports)
    out.Object().Text("Name", named.name).Signed("Port", named.port).Bool("Default", named.is_default).End();
  return out.End();
}

void WriteJson(Output& out, const Entry& entry) {
  out.Object().Number("LockIndex", entry.lock_index).Text("Key", entry.key).Number("Flags", entry.flags);
  if (!IsExactInJson(entry.key)) out.Base64("KeyBase64", entry.key);
  out.Base64("Value", entry.value).TextIfNotEmpty("Session", entry.session).Indexes(entry).End();
}

void WriteJson(Output& out, const Session& session) {
  out.Object().Text("ID", session.id).Text("Name", session.name).Text("Node", session.node);
  out.Number("LockDelay", session.lock_delay_ns).Text("Behavior", session.deletes_keys ? "delete" : "release");
  out.Text("TTL", session.ttl).List("NodeChecks", session.node_checks);
  if (session.service_checks.empty()) {
    out.Raw("ServiceChecks", "null");
  } else {
    out.Array("ServiceChecks");
    for (const std::string& id : session.service_checks) out.Object().Text("ID", id).Text("Namespace", "").End();
    out.End();
  }
  if (!session.checks.empty()) out.List("Checks", session.checks);
  out.Indexes(session).End();
}

void WriteJson(Output& out, const Node& node) {
  BeginNode(out, node).Map("Meta", node.meta).Indexes(node).End();
}

void WriteJson(Output& out, const Service& service, EmptyTags empty_tags) {
  BeginService(out, service).Tags("Tags", service.tags, JsonOf(empty_tags)).Text("Address", service.address);
  WriteTaggedAddresses(out, "TaggedAddresses", service);
  WritePorts(out.Map("Meta", service.meta).Signed("Port", service.port), "Ports", service);
  WriteWeights(out, "Weights", service).Bool("EnableTagOverride", service.tag_override);
  WriteEmptyMeshFields(out, "Proxy", "Connect").Indexes(service).End();
}

void WriteJson(Output& out, const Check& check, const Service* service, EmptyTags empty_tags) {
  BeginCheck(out, check, service, empty_tags).Object("Definition");
  if (!check.definition_hidden) WriteDefinition(out, check.definition);
  out.End().Indexes(check).End();
}

void WriteJson(Output& out, const Instance& instance, EmptyTags empty_tags) {
  WriteJson(out.Object().Key("Node"), *instance.node);
  WriteJson(out.Key("Service"), *instance.service, empty_tags);
  if (instance.checks.empty() && instance.node_checks == nullptr) {
    out.Raw("Checks", JsonOf(empty_tags)).End();
    return;
  }
  out.Array("Checks");
  instance.AnyCheck([&](const Check* check) {
    WriteJson(out, *check, instance.service, empty_tags);
    return out.full();
  });
  out.End().End();
}

void WriteCatalogService(Output& out, const Instance& instance) {
  const Service& service = *instance.service;
  BeginNode(out, *instance.node).Map("NodeMeta", instance.node->meta).Text("ServiceKind", "");
  out.Text("ServiceID", service.id).Text("ServiceName", service.name).Tags("ServiceTags", service.tags);
  WriteTaggedAddresses(out.Text("ServiceAddress", service.address), "ServiceTaggedAddresses", service);
  WriteWeights(out, "ServiceWeights", service).Map("ServiceMeta", service.meta, "{}");
  WritePorts(out.Signed("ServicePort", service.port), "ServicePorts", service);
  out.Bool("ServiceEnableTagOverride", service.tag_override);
  WriteEmptyMeshFields(out, "ServiceProxy", "ServiceConnect").Indexes(service).End();
}

void WriteAgentJson(Output& out, const Service& service, std::string_view hash) {
  BeginService(out, service).Tags("Tags", service.tags).Map("Meta", service.meta, "{}");
  WritePorts(out.Signed("Port", service.port), "Ports", service);
  WriteTaggedAddresses(out.Text("Address", service.address), "TaggedAddresses", service);
  WriteWeights(out, "Weights", service).Bool("EnableTagOverride", service.tag_override);
  out.TextIfNotEmpty("ContentHash", hash).End();
}

void WriteAgentJson(Output& out, const Check& check, const Service* service, std::string_view definition,
                    EmptyTags empty_tags) {
  BeginCheck(out, check, service, empty_tags)
      .Raw("Definition", definition)
      .Number("CreateIndex", 0)
      .Number("ModifyIndex", 0)
      .End();
}

void WriteQueryMeta(Output& out, bool known_leader, std::string_view consistency) {
  out.Number("Index", 0)
      .Number("LastContact", 0)
      .Bool("KnownLeader", known_leader)
      .Text("ConsistencyLevel", consistency);
}

}  // namespace quorate::frontend::consul
