#include "frontend/consul/parse.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "base/quantities.h"
#include "coord/consul/operations.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kMetaPairsMax = 64, kMetaKeyBytesMax = 128, kMetaValueBytesMax = 512;
constexpr std::int64_t kWeightMax = 65'535;
constexpr char kServerNameField[] = ":server-name";
constexpr char kNoRedirectsValue[] = ":disable-redirects";
constexpr char kUdpValue[] = ":udp";
constexpr char kTcpWithTlsValue[] = ":tls";
constexpr std::string_view kFailuresBeforeWarningPrefix = ":failures-before-warning=";
constexpr char kWarningThresholdError[] = "FailuresBeforeWarning can't be higher than FailuresBeforeCritical";
constexpr char kScriptArgumentField[] = ":argument";

template <class Record>
Record WithIndexes(Value json, Record record) {
  record.create_index = json["CreateIndex"].Unsigned();
  record.modify_index = json["ModifyIndex"].Unsigned();
  return record;
}

// Consul's Go client sends some durations under two names.
std::uint64_t EitherDuration(Value json, const char* name, const char* alias) {
  return std::max(json[name].Duration(), json[alias].Duration());
}

// Stores the settings that CheckDefinition has no field for. parse.h explains how.
void AddLaterSettings(Value json, CheckDefinition* definition) {
  Strings switches;
  if (json["DisableRedirects"].Bool() && !definition->http.empty()) switches.emplace_back(kNoRedirectsValue);
  const bool tcp_with_tls = json["TCPUseTLS"].Bool() && !definition->tcp.empty();
  if (tcp_with_tls) switches.emplace_back(kTcpWithTlsValue);
  if (std::string udp = json["UDP"].Text(); !udp.empty() && definition->tcp.empty()) {
    definition->tcp = std::move(udp);
    switches.emplace_back(kUdpValue);
  }
  // Consul's files spell out the default.
  const std::int64_t failures = json["FailuresBeforeWarning"].Number();
  if (failures != 0 && failures != definition->failures_before_critical)
    switches.push_back(std::string(kFailuresBeforeWarningPrefix) + std::to_string(failures));

  std::string name = ParseName(json["TLSServerName"]);
  if (!definition->grpc_tls && !tcp_with_tls && !Lower(definition->http).starts_with("https:")) name.clear();
  if (name.empty() && switches.empty()) return;
  definition->header.push_back({kServerNameField, std::move(name)});
  for (std::string& value : switches) definition->header.push_back({kServerNameField, std::move(value)});
}

bool HasSwitch(const CheckDefinition& definition, const char* value) {
  return std::ranges::count(definition.header, Pair{kServerNameField, value}) != 0;
}

CheckDefinition ParseDefinition(Value json, Scripts scripts = Scripts::kRefuse) {
  for (const char* name : {"Args", "ScriptArgs", "Script", "DockerContainerID", "H2PING", "OSService"}) {
    if (scripts == Scripts::kAccept && std::string_view(name).ends_with("Args")) continue;
    if (!json[name] || json[name].raw() == "\"\"" || json[name].raw() == "[]") continue;
    json.Fail(std::string("quorate runs no scripts, and no check with ") + name +
              ": use HTTP, TCP, UDP, GRPC, TTL or an alias, or Args in a config file of an agent");
  }
  CheckDefinition definition{.http = json["HTTP"].Text(),
                             .method = json["Method"].Text(),
                             .body = json["Body"].Text(),
                             .tls_skip_verify = json["TLSSkipVerify"].Bool(),
                             .tcp = json["TCP"].Text(),
                             .grpc = json["GRPC"].Text(),
                             .grpc_tls = json["GRPCUseTLS"].Bool(),
                             .alias_node = json["AliasNode"].Text(),
                             .alias_service = json["AliasService"].Text(),
                             .interval_ns = EitherDuration(json, "Interval", "IntervalDuration"),
                             .timeout_ns = EitherDuration(json, "Timeout", "TimeoutDuration"),
                             .ttl_ns = json["TTL"].Duration(),
                             .deregister_after_ns = EitherDuration(json, "DeregisterCriticalServiceAfter",
                                                                   "DeregisterCriticalServiceAfterDuration"),
                             .successes_before_passing = json["SuccessBeforePassing"].Number(),
                             .failures_before_critical = json["FailuresBeforeCritical"].Number(),
                             .output_max = json["OutputMaxSize"].Number()};
  for (const auto& [name, values] : json["Header"].Members()) {
    if (name.size() > kMetaKeyBytesMax) {
      json.Fail("the name of a header is too long");
      break;
    }
    if (name == kScriptArgumentField) json.Fail("the name of a header is invalid");
    for (std::string& value : values.List()) definition.header.push_back({name, std::move(value)});
  }
  for (std::string& argument :
       scripts == Scripts::kAccept ? json[json["Args"] ? "Args" : "ScriptArgs"].List() : Strings())
    definition.header.push_back({kScriptArgumentField, std::move(argument)});
  AddLaterSettings(json, &definition);
  return definition;
}

Status ValidateDefinition(const CheckDefinition& definition) {
  const auto invalid = [](const std::string& reason) { return BadRequest("Invalid check: " + reason); };
  const bool is_probe =
      !definition.http.empty() || !definition.tcp.empty() || !definition.grpc.empty() || !ScriptOf(definition).empty();
  const bool alias = !definition.alias_node.empty() || !definition.alias_service.empty();
  if (definition.interval_ns != 0 && definition.ttl_ns != 0)
    return invalid("Interval and TTL cannot both be specified");
  if (is_probe && definition.interval_ns == 0) return invalid("Interval must be > 0 for Script, HTTP, or TCP checks");
  if (is_probe && alias) return invalid("Interval cannot be set for Alias checks");
  if (alias && definition.ttl_ns != 0) return invalid("TTL must be not be set for Alias checks");
  if (!is_probe && !alias && definition.ttl_ns == 0) return invalid("TTL must be > 0 for TTL checks");
  if (FailuresBeforeWarning(definition) > definition.failures_before_critical) return invalid(kWarningThresholdError);
  return definition.output_max < 0 ? invalid("MaxOutputMaxSize must be positive") : Status();
}

void RejectNonDefaultTenant(Value json) {
  for (const char* field : {"Namespace", "Partition"}) {
    if (!IsDefaultTenant(json[field].Text())) json.Fail(std::string("quorate has only the default ") + field);
  }
}

Check ParseFlatCheck(Value json, Scripts scripts) {
  Check check{.id = ParseName(json["ID"]),
              .name = ParseName(json["Name"]),
              .status = json["Status"].Text(),
              .notes = json["Notes"].Text(),
              .service_id = ParseName(json["ServiceID"]),
              .definition = ParseDefinition(json, scripts),
              .definition_hidden = true};
  if (std::string id = ParseName(json["CheckID"]); check.id.empty()) check.id = std::move(id);
  check.type = CheckTypeOf(check.definition);
  RejectNonDefaultTenant(json);
  json.RejectUnknownFields({"Token", "Shell"});
  return check;
}

// Validates the named ports, and makes the default one the service's port. Returns an error message, or an empty
// string.
std::string NormalizePorts(Service* service) {
  if (service->ports.empty()) return {};
  if (service->port != 0) return "Cannot set both Port and Ports";

  std::set<std::string_view> names;
  for (const NamedPort& named : service->ports) {
    if (Trim(named.name).empty()) return "Ports.Name cannot be empty";
    if (named.port <= 0) return "Ports.Port must be greater than zero";
    if (!names.insert(named.name).second) return "Ports.Name " + Quote(named.name) + " has to be unique";
    if (!named.is_default) continue;
    if (service->port != 0) return "Only one port can be marked as default";
    service->port = named.port;
  }
  return service->port == 0 ? "One of the Ports must be marked as Default" : "";
}

Status ValidateAgentService(const Service& service) {
  if (service.name.empty()) return BadRequest("Missing service name");
  if (IsWildcardAddress(service.address)) return BadRequest("Invalid service address");
  if (service.weight_passing < 1) return BadRequest("Invalid Weights: Passing must be greater than 0");
  if (service.weight_warning < 0) return BadRequest("Invalid Weights: Warning must be greater or equal than 0");
  if (std::max(service.weight_passing, service.weight_warning) > kWeightMax)
    return BadRequest("Invalid Weights: DNS Weight must be between 0 and 65535");
  const std::string error = ValidateMeta(service.meta);
  return error.empty() ? Status() : BadRequest("Invalid Service Meta: " + error);
}

void AddDefaultTaggedAddresses(Service* service) {
  const std::string family = IpFamilyOf(service->address);
  if (family.empty()) return;
  std::vector<TaggedAddress>& addresses = service->tagged_addresses;
  for (const std::string& tag : {"lan_" + family, "wan_" + family}) {
    const auto it = std::ranges::lower_bound(addresses, tag, {}, &TaggedAddress::tag);
    if (it == addresses.end() || it->tag != tag) addresses.insert(it, {tag, service->address, service->port});
  }
}

Strings ParseLinks(Value json) {
  Strings links;
  for (const Value& link : json.Items())
    links.push_back(link["ID"].Text().empty() ? kLinkByNamePrefix + link["Name"].Text() : link["ID"].Text());
  return links;
}

Grants ParseGrants(Value json) {
  Grants grants{ParseLinks(json["Policies"])};
  for (const Value& identity : json["ServiceIdentities"].Items())
    grants.services.push_back({identity["ServiceName"].Text(), identity["Datacenters"].List()});
  for (const Value& identity : json["NodeIdentities"].Items())
    grants.nodes.push_back({identity["NodeName"].Text(), {identity["Datacenter"].Text()}});
  for (const Value& policy : json["TemplatedPolicies"].Items()) {
    grants.templated.push_back({ParseName(policy["TemplateName"]), ParseTemplateVariables(policy["TemplateVariables"]),
                                policy["Datacenters"].List()});
  }
  return grants;
}

}  // namespace

std::string ParseName(Value json) {
  std::string name = json.Text();
  if (name.size() <= kNameBytesMax && name.find('\0') == std::string::npos) return name;
  json.Fail("a name or id has at most " + std::to_string(kNameBytesMax) + " bytes, none of them zero");
  return {};
}

std::vector<Value> CheckValuesOf(Value json) {
  constexpr std::size_t kChecksMax = 1'024;
  std::vector<Value> checks = json["Checks"].Items();
  if (checks.size() <= kChecksMax) return checks;
  json.Fail("one request registers at most " + std::to_string(kChecksMax) + " checks");
  return {};
}

Entry ParseEntry(Value json) {
  std::string key = json["Key"].Text();
  if (const Value exact = json["KeyBase64"]) key = exact.Base64();
  return WithIndexes(json, Entry{std::move(key), json["Value"].Base64(), json["Flags"].Unsigned(),
                                 json["Session"].Text(), json["LockIndex"].Unsigned()});
}

Session ParseSession(Value json) {
  Session session{.id = json["ID"].Text(),
                  .name = json["Name"].Text(),
                  .node = ParseName(json["Node"]),
                  .lock_delay_ns = json["LockDelay"].Duration(),
                  .deletes_keys = json["Behavior"].Text() == "delete",
                  .ttl = json["TTL"].Text(),
                  .node_checks = json["NodeChecks"].List(),
                  .checks = json["Checks"].List()};
  if (const Result<std::int64_t> ttl = ParseGoDuration(session.ttl); ttl.ok())
    session.ttl_ns = static_cast<std::uint64_t>(*ttl);
  for (const Value& check : json["ServiceChecks"].Items()) session.service_checks.push_back(check["ID"].Text());
  return WithIndexes(json, std::move(session));
}

Node ParseNode(Value json) {
  return WithIndexes(json,
                     Node{ParseName(json["Node"]), json["ID"].Text(), json["Address"].Text(), json["Datacenter"].Text(),
                          json["TaggedAddresses"].Map(), json[json["NodeMeta"] ? "NodeMeta" : "Meta"].Map()});
}

Service ParseService(Value json) {
  Service service{.id = ParseName(json["ID"]),
                  .name = ParseName(json["Service"]),
                  .tags = json["Tags"].List(),
                  .address = json["Address"].Text(),
                  .port = json["Port"].Number(),
                  .meta = json["Meta"].Map(),
                  .tag_override = json["EnableTagOverride"].Bool()};
  for (const auto& [tag, address] : json["TaggedAddresses"].Members())
    service.tagged_addresses.push_back({tag, address["Address"].Text(), address["Port"].Number()});
  for (const Value& named : json["Ports"].Items())
    service.ports.push_back({ParseName(named["Name"]), named["Port"].Number(), named["Default"].Bool()});
  // Consul's Go client sends zeros if the weights are unset.
  if (const Value weights = json["Weights"]; weights["Passing"].Number() > 0 && weights["Warning"].Number() >= 0) {
    service.weight_passing = weights["Passing"].Number();
    service.weight_warning = weights["Warning"].Number();
  }
  return WithIndexes(json, std::move(service));
}

Service ParseStoredService(Value json) {
  Service service = ParseService(json);
  if (!service.ports.empty()) service.port = 0;
  if (std::string error = NormalizePorts(&service); !error.empty()) json.Fail(std::move(error));
  return service;
}

// Connect.Native is accepted, because it needs no proxy. Such a service is discovered like any other, and only its
// requests for certificates are refused.
void RejectMeshFields(Value service) {
  const std::string kind = service["Kind"].Text();
  if ((!kind.empty() && kind != "typical") || service["Connect"]["SidecarService"]) {
    service.Fail("quorate has no service mesh: leave Kind and Connect out");
  }
}

bool IsDefaultTenant(std::string_view name) {
  return name.empty() || name == "default";
}

Check ParseCheck(Value json) {
  Check check{ParseName(json["Node"]),
              ParseName(json["CheckID"]),
              ParseName(json["Name"]),
              json["Status"].Text(),
              json["Notes"].Text(),
              json["Output"].Text(),
              ParseName(json["ServiceID"]),
              ParseName(json["ServiceName"]),
              json["ServiceTags"].List(),
              json["Type"].Text(),
              ParseDefinition(json["Definition"])};
  if (FailuresBeforeWarning(check.definition) > check.definition.failures_before_critical)
    json.Fail(kWarningThresholdError);
  return WithIndexes(json, std::move(check));
}

PreparedQuery ParseQuery(Value json) {
  const Value template_json = json["Template"], service = json["Service"];
  return WithIndexes(json, PreparedQuery{.id = json["ID"].Text(),
                                         .name = ParseName(json["Name"]),
                                         .session = json["Session"].Text(),
                                         .token = json["Token"].Text(),
                                         .template_type = template_json["Type"].Text(),
                                         .regexp = template_json["Regexp"].Text(),
                                         .remove_empty_tags = template_json["RemoveEmptyTags"].Bool(),
                                         .service = service["Service"].Text(),
                                         .near = service["Near"].Text(),
                                         .only_passing = service["OnlyPassing"].Bool(),
                                         .tags = service["Tags"].List(),
                                         .ignored_checks = service["IgnoreCheckIDs"].List(),
                                         .node_meta = service["NodeMeta"].Map(),
                                         .service_meta = service["ServiceMeta"].Map(),
                                         .nearest_n = service["Failover"]["NearestN"].Number(),
                                         .datacenters = service["Failover"]["Datacenters"].List(),
                                         .dns_ttl = json["DNS"]["TTL"].Text()});
}

Policy ParsePolicy(Value json) {
  return WithIndexes(json, Policy{json["ID"].Text(), ParseName(json["Name"]), json["Description"].Text(),
                                  json["Rules"].Text(), json["Datacenters"].List()});
}

Role ParseRole(Value json) {
  return WithIndexes(json,
                     Role{json["ID"].Text(), ParseName(json["Name"]), json["Description"].Text(), ParseGrants(json)});
}

Token ParseToken(Value json) {
  const std::string rules = json["Rules"].Text();
  Token token =
      WithIndexes(json, Token{json["AccessorID"].Text(), json["SecretID"].Text(), json["Description"].Text(),
                              ParseGrants(json), ParseLinks(json["Roles"]), rules.empty() ? "" : "client", rules,
                              json["Local"].Bool(), json["CreateTime"].Time(), json["ExpirationTime"].Time()});
  token.name = ParseName(json["Name"]);
  token.auth_method = ParseName(json["AuthMethod"]);
  return token;
}

TemplateVariables ParseTemplateVariables(Value json) {
  return {static_cast<bool>(json), ParseName(json["Name"])};
}

AuthMethod ParseAuthMethod(Value json) {
  const Value config = json["Config"];
  return WithIndexes(json, AuthMethod{.id = ParseName(json["Name"]),
                                      .type = json["Type"].Text(),
                                      .display_name = json["DisplayName"].Text(),
                                      .description = json["Description"].Text(),
                                      .token_ttl_ns = json["MaxTokenTTL"].Duration(),
                                      .token_locality = json["TokenLocality"].Text(),
                                      .token_name_format = ParseName(json["TokenNameFormat"]),
                                      .config = std::string(config ? config.ReadRaw() : "{}")});
}

BindingRule ParseBindingRule(Value json) {
  return WithIndexes(json, BindingRule{.id = json["ID"].Text(),
                                       .description = json["Description"].Text(),
                                       .auth_method = ParseName(json["AuthMethod"]),
                                       .selector = json["Selector"].Text(),
                                       .bind_type = json["BindType"].Text(),
                                       .bind_name = ParseName(json["BindName"]),
                                       .bind_variables = ParseTemplateVariables(json["BindVars"])});
}

Result<Registration> ParseAgentService(std::string_view body, Scripts scripts) {
  Input in(body);
  Service service = ParseService(in.root());
  service.name = ParseName(in["Name"]);
  if (service.id.empty()) service.id = service.name;
  if (const Value weights = in["Weights"]) {
    service.weight_passing = weights["Passing"].Number();
    service.weight_warning = weights["Warning"].Number();
  }
  std::vector<Check> checks{ParseFlatCheck(in["Check"], scripts)};
  if (Pack(checks[0]).bytes == Pack(Check{.definition_hidden = true}).bytes) checks.clear();
  for (const Value& check : CheckValuesOf(in.root())) checks.push_back(ParseFlatCheck(check, scripts));
  RejectMeshFields(in.root());
  RejectNonDefaultTenant(in.root());
  in.root().RejectUnknownFields({"Token", "Proxy", "Locality"});
  RETURN_IF_ERROR(FinishRequest(in));
  RETURN_IF_ERROR(ValidateAgentService(service));
  if (const std::string error = NormalizePorts(&service); !error.empty())
    return BadRequest("Validation failed: " + error);
  AddDefaultTaggedAddresses(&service);
  for (std::size_t i = 0; i < checks.size(); ++i) {
    Check& check = checks[i];
    RETURN_IF_ERROR(ValidateDefinition(check.definition));
    if (check.status.empty()) check.status = kCritical;
    if (!IsValidCheckStatus(check.status)) return BadRequest("Status for checks must 'passing', 'warning', 'critical'");
    if (check.id.empty()) check.id = "service:" + service.id + (checks.size() > 1 ? ":" + std::to_string(i + 1) : "");
    if (check.name.empty()) check.name = "Service '" + service.name + "' check";
    check.service_id = service.id;
    check.service_name = service.name;
  }
  return Registration{std::move(service), std::move(checks)};
}

Result<Check> ParseAgentCheck(std::string_view body, Scripts scripts) {
  Input in(body);
  Check check = ParseFlatCheck(in.root(), scripts);
  RETURN_IF_ERROR(FinishRequest(in));
  if (check.name.empty()) return BadRequest("Missing check name");
  if (check.id.empty()) check.id = check.name;
  if (check.status.empty()) check.status = kCritical;
  if (!IsValidCheckStatus(check.status)) return BadRequest("Bad check status");
  RETURN_IF_ERROR(ValidateDefinition(check.definition));
  return check;
}

Strings ScriptOf(const CheckDefinition& definition) {
  Strings command;
  for (const Pair& field : definition.header) {
    if (field.name == kScriptArgumentField) command.push_back(field.value);
  }
  return command;
}

Pairs HeaderOf(const CheckDefinition& definition) {
  Pairs header = definition.header;
  std::erase_if(header, [](const Pair& field) { return field.name == kServerNameField; });
  return header;
}

std::string ServerNameOf(const CheckDefinition& definition) {
  const auto found = std::ranges::find(definition.header, kServerNameField, &Pair::name);
  return found == definition.header.end() ? "" : found->value;
}

bool FollowsRedirects(const CheckDefinition& definition) {
  return !HasSwitch(definition, kNoRedirectsValue);
}

bool IsUdp(const CheckDefinition& definition) {
  return HasSwitch(definition, kUdpValue);
}

bool UsesTcpWithTls(const CheckDefinition& definition) {
  return HasSwitch(definition, kTcpWithTlsValue);
}

std::int64_t FailuresBeforeWarning(const CheckDefinition& definition) {
  std::int64_t failures = definition.failures_before_critical;
  for (const auto& [name, value] : definition.header) {
    if (name == kServerNameField && value.starts_with(kFailuresBeforeWarningPrefix))
      std::from_chars(value.data() + kFailuresBeforeWarningPrefix.size(), value.data() + value.size(), failures);
  }
  return failures;
}

std::string ValidateMeta(const Pairs& meta) {
  if (meta.size() > kMetaPairsMax) return "Node metadata cannot contain more than 64 key/value pairs";
  for (const Pair& pair : meta) {
    const auto error = [&pair](const char* reason) {
      return "Couldn't load metadata pair ('" + pair.name + "', '" + pair.value + "'): " + reason;
    };
    if (pair.name.empty()) return error("Key cannot be blank");
    if (!IsPlainName(pair.name)) return error("Key contains invalid characters");
    if (pair.name.size() > kMetaKeyBytesMax) return error("Key is too long (limit: 128 characters)");
    if (pair.name.starts_with("consul-")) return error("Key prefix 'consul-' is reserved for internal use");
    if (pair.value.size() > kMetaValueBytesMax) return error("Value is too long (limit: 512 characters)");
  }
  return {};
}

bool NeedsDefinition(const Check& check) {
  const bool is_run = !check.type.empty() && check.type != "maintenance" && check.type != "ttl";
  return is_run && CheckTypeOf(check.definition).empty();
}

Status NormalizeNode(const Options& options, Node* node) {
  if (node->datacenter.empty()) node->datacenter = options.datacenter;
  if (node->name.empty()) return Error("Must provide node");
  if (node->id.empty() || IsUuid(node->id)) return {};
  return Error(node->id.size() == 36 ? "Bad node ID: uuid is improperly formatted"
                                     : "Bad node ID: uuid string is wrong length");
}

Status NormalizeService(Service* service) {
  if (service->id.empty()) service->id = service->name;
  if (service->name.empty()) return Error("Must provide service name with ID");
  if (IsWildcardAddress(service->address)) return Error("Invalid service address");
  if (const std::string error = NormalizePorts(service); !error.empty()) return Error(error);
  const std::string error = ValidateMeta(service->meta);
  return error.empty()
             ? Status()
             : Error("Invalid Service Meta for node " + service->node + " and serviceID " + service->id + ": " + error);
}

bool IsWildcardAddress(std::string_view address) {
  return address == "0.0.0.0" || address == "::" || address == "[::]";
}

bool IsValidCheckStatus(std::string_view status) {
  return status == kPassing || status == kWarning || status == kCritical;
}

std::string CheckTypeOf(const CheckDefinition& definition) {
  const bool periodic = definition.interval_ns != 0;
  if (periodic && !ScriptOf(definition).empty()) return "script";
  if (periodic && !definition.grpc.empty()) return "grpc";
  if (periodic && !definition.http.empty()) return "http";
  if (definition.ttl_ns != 0) return "ttl";
  if (periodic && !definition.tcp.empty()) return IsUdp(definition) ? "udp" : "tcp";
  return definition.alias_node.empty() && definition.alias_service.empty() ? "" : "alias";
}

}  // namespace quorate::frontend::consul
