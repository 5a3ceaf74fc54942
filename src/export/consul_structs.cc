#include "export/consul_structs.h"

#include <algorithm>
#include <map>

#include "frontend/consul/migration/snapshot_format.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli {
namespace {

namespace api = frontend::consul;

PackedMap RegistrationOn(const std::string& node, const char* field, const PackedMap& value) {
  return PackedMap().Text("Node", node).Bool("SkipNodeUpdate", true).Struct(field, value);
}

PackedMap DefinitionStruct(const api::CheckDefinition& definition) {
  std::map<std::string, api::Strings> values;
  for (const api::Pair& field : api::HeaderOf(definition)) values[field.name].push_back(field.value);
  PackedMap header;
  for (const auto& [name, list] : values) header.List(name, list);

  PackedMap out;
  out.Text("HTTP", definition.http).Text("Method", definition.method).Text("Body", definition.body);
  if (!values.empty()) out.Struct("Header", header);
  out.Bool("TLSSkipVerify", definition.tls_skip_verify).Text("TLSServerName", api::ServerNameOf(definition));
  out.Bool("DisableRedirects", !api::FollowsRedirects(definition));
  out.Text(api::IsUdp(definition) ? "UDP" : "TCP", definition.tcp).Bool("TCPUseTLS", api::UsesTcpWithTls(definition));
  out.Text("GRPC", definition.grpc).Bool("GRPCUseTLS", definition.grpc_tls);
  out.Text("AliasNode", definition.alias_node).Text("AliasService", definition.alias_service);
  out.Number("Interval", definition.interval_ns)
      .Number("Timeout", definition.timeout_ns)
      .Number("TTL", definition.ttl_ns);
  out.Number("DeregisterCriticalServiceAfter", definition.deregister_after_ns);
  return out.Signed("OutputMaxSize", std::max<std::int64_t>(definition.output_max, 0));
}

// Consul cannot index a link that is not a UUID. Such a link grants nothing here either.
std::vector<PackedMap> LinkStructs(const api::Strings& ids) {
  std::vector<PackedMap> links;
  for (const std::string& id : ids) {
    if (api::IsUuid(id)) links.push_back(PackedMap().Text("ID", id));
  }
  return links;
}

void AddTemplateVariables(const char* name, const api::TemplateVariables& variables, PackedMap* out) {
  if (variables.present) out->Struct(name, PackedMap().Text("Name", variables.name));
}

void AddGrants(const api::Grants& grants, PackedMap* out) {
  std::vector<PackedMap> services;
  for (const api::AclIdentity& identity : grants.services)
    services.emplace_back().Text("ServiceName", identity.name).List("Datacenters", identity.datacenters);

  std::vector<PackedMap> nodes;
  for (const api::AclIdentity& identity : grants.nodes) {
    for (const std::string& datacenter : identity.datacenters)
      nodes.emplace_back().Text("NodeName", identity.name).Text("Datacenter", datacenter);
  }

  std::vector<PackedMap> templated;
  for (const api::TemplatedPolicy& policy : grants.templated) {
    templated.emplace_back().Text("TemplateName", policy.template_name).List("Datacenters", policy.datacenters);
    AddTemplateVariables("TemplateVariables", policy.variables, &templated.back());
  }

  out->Structs("Policies", LinkStructs(grants.policies)).Structs("ServiceIdentities", services);
  out->Structs("NodeIdentities", nodes).Structs("TemplatedPolicies", templated);
}

}  // namespace

PackedMap ToConsulStruct(const api::Node& node) {
  PackedMap out;
  out.Text("Node", node.name).Text("ID", node.id).Text("Address", node.address).Text("Datacenter", node.datacenter);
  return out.Map("TaggedAddresses", node.tagged_addresses).Map("NodeMeta", node.meta).Indexes(node);
}

PackedMap ToConsulStruct(const api::Service& service) {
  api::Strings tags;
  for (const std::string_view tag : service.tags) tags.emplace_back(tag);
  PackedMap addresses;
  for (const api::TaggedAddress& tagged : service.tagged_addresses)
    addresses.Struct(tagged.tag, PackedMap().Text("Address", tagged.address).Signed("Port", tagged.port));
  std::vector<PackedMap> ports;
  for (const api::NamedPort& named : service.ports)
    ports.emplace_back().Text("Name", named.name).Signed("Port", named.port).Bool("Default", named.is_default);

  PackedMap out;
  out.Text("ID", service.id).Text("Service", service.name).List("Tags", tags).Map("Meta", service.meta);
  // A Consul that does not know Ports skips them, and keeps the default port.
  out.Text("Address", service.address).Signed("Port", service.port).Structs("Ports", ports);
  if (!service.tagged_addresses.empty()) out.Struct("TaggedAddresses", addresses);
  out.Struct("Weights",
             PackedMap().Signed("Passing", service.weight_passing).Signed("Warning", service.weight_warning));
  out.Bool("EnableTagOverride", service.tag_override).Indexes(service);
  return RegistrationOn(service.node, "Service", out);
}

// Consul copies the name and the tags of the check's service itself.
PackedMap ToConsulStruct(const api::Check& check) {
  PackedMap out;
  out.Text("Node", check.node).Text("CheckID", check.id).Text("Name", check.name).Text("Status", check.status);
  out.Text("Notes", check.notes)
      .Text("Output", check.output)
      .Text("ServiceID", check.service_id)
      .Text("Type", check.type);
  // A hidden definition may have credentials, which every reader of the catalog would see.
  if (!check.definition_hidden) out.Struct("Definition", DefinitionStruct(check.definition));
  return RegistrationOn(check.node, "Check", out.Indexes(check));
}

PackedMap ToConsulStruct(const api::Entry& entry) {
  PackedMap out;
  out.Text("Key", entry.key).Number("Flags", entry.flags).Text("Session", entry.session);
  if (!entry.value.empty()) out.Text("Value", entry.value);
  return out.Number("LockIndex", entry.lock_index).Indexes(entry);
}

PackedMap ToConsulStruct(const api::Session& session) {
  std::vector<PackedMap> service_checks;
  for (const std::string& id : session.service_checks) service_checks.emplace_back().Text("ID", id);

  PackedMap out;
  out.Text("ID", session.id).Text("Name", session.name).Text("Node", session.node).Text("TTL", session.ttl);
  out.Number("LockDelay", session.lock_delay_ns).Text("Behavior", session.deletes_keys ? "delete" : "release");
  out.List("NodeChecks", session.node_checks).Structs("ServiceChecks", service_checks).List("Checks", session.checks);
  if (session.node_checks.empty()) out.Json("NodeChecks", "[]");  // Clients would otherwise see null.
  return out.Indexes(session);
}

PackedMap ToConsulStruct(const api::PreparedQuery& query) {
  PackedMap service;
  service.Text("Service", query.service).Text("Near", query.near).Bool("OnlyPassing", query.only_passing);
  service.List("Tags", query.tags).List("IgnoreCheckIDs", query.ignored_checks);
  service.Map("NodeMeta", query.node_meta).Map("ServiceMeta", query.service_meta);
  service.Struct("Failover", PackedMap().Signed("NearestN", query.nearest_n).List("Datacenters", query.datacenters));

  PackedMap pattern;
  pattern.Text("Type", query.template_type)
      .Text("Regexp", query.regexp)
      .Bool("RemoveEmptyTags", query.remove_empty_tags);

  PackedMap out;
  out.Text("ID", query.id).Text("Name", query.name).Text("Session", query.session).Text("Token", query.token);
  out.Struct("Template", pattern).Struct("Service", service).Struct("DNS", PackedMap().Text("TTL", query.dns_ttl));
  return out.Indexes(query);
}

PackedMap ToConsulStruct(const api::Policy& policy) {
  PackedMap out;
  out.Text("ID", policy.id).Text("Name", policy.name).Text("Description", policy.description);
  return out.Text("Rules", policy.rules).List("Datacenters", policy.datacenters).Indexes(policy);
}

PackedMap ToConsulStruct(const api::Role& role) {
  PackedMap out;
  out.Text("ID", role.id).Text("Name", role.name).Text("Description", role.description);
  AddGrants(role.grants, &out);
  return out.Indexes(role);
}

PackedMap ToConsulStruct(const api::Token& token) {
  PackedMap out;
  out.Text("AccessorID", token.id).Text("SecretID", token.secret).Text("Description", token.description);
  AddGrants(token.grants, &out);
  out.Structs("Roles", LinkStructs(token.roles)).Text("Type", token.legacy_type).Text("Rules", token.legacy_rules);
  out.Bool("Local", token.local).Text("Name", token.name).Text("AuthMethod", token.auth_method);
  out.Text("CreateTime", api::migration::EncodeGoTime(token.created_ns));
  if (token.expires_ns != 0) out.Text("ExpirationTime", api::migration::EncodeGoTime(token.expires_ns));
  return out.Indexes(token);
}

PackedMap ToConsulStruct(const api::AuthMethod& method) {
  PackedMap out;
  out.Text("Name", method.id).Text("Type", method.type).Text("DisplayName", method.display_name);
  out.Text("Description", method.description).Number("MaxTokenTTL", method.token_ttl_ns);
  out.Text("TokenLocality", method.token_locality).Text("TokenNameFormat", method.token_name_format);
  return out.Json("Config", method.config).Indexes(method);
}

PackedMap ToConsulStruct(const api::BindingRule& rule) {
  PackedMap out;
  out.Text("ID", rule.id).Text("Description", rule.description).Text("AuthMethod", rule.auth_method);
  out.Text("Selector", rule.selector).Text("BindType", rule.bind_type).Text("BindName", rule.bind_name);
  AddTemplateVariables("BindVars", rule.bind_variables, &out);
  return out.Indexes(rule);
}

}  // namespace quorate::cli
