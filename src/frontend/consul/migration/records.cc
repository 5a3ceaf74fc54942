#include "frontend/consul/migration/records.h"

#include <algorithm>
#include <initializer_list>
#include <set>
#include <type_traits>
#include <utility>

#include "base/sha256.h"
#include "frontend/consul/login/jwt_config.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/policy_templates.h"
#include "frontend/consul/query/template.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul::migration {
namespace {

// RecordConverter converts one record.
class RecordConverter {
 public:
  RecordConverter(const char* kind, Value json, ConvertedRecords* converted)
      : kind_(kind), json_(json), converted_(converted) {}

  // Reports that the record called `name` loses `what`.
  void Drop(const std::string& name, const std::string& what) {
    converted_->dropped[kind_ + (": " + what)].push_back(name);
  }

  // Adds `record`, and reports the fields that were not read, except the `derived` ones.
  template <class Record>
  void Keep(const Record& record, const std::string& name, std::initializer_list<std::string_view> derived = {}) {
    AddRow(record, &converted_->rows);
    ReadDefaultTenant(json_);
    if constexpr (std::is_same_v<Record, Session>) {
      for (const Value& check : json_["ServiceChecks"].Items()) ReadDefaultTenant(check);
    }
    if constexpr (std::is_same_v<Record, PreparedQuery>) ReadDefaultTenant(json_["Service"]);
    const Strings unread = json_.UnreadFields();
    for (const std::string& field : std::set(unread.begin(), unread.end())) {
      if (std::ranges::count(derived, field) == 0) Drop(name, field);
    }
    for (const std::string& field : std::exchange(other_tenants_, {})) Drop(name, field);
  }

  // For a role or token. An unknown template stays in the record, but grants nothing.
  template <class Record>
  void KeepWithGrants(const Record& record, const std::string& name) {
    for (const TemplatedPolicy& policy : record.grants.templated) {
      if (FindPolicyTemplate(policy.template_name) == nullptr)
        Drop(name, "the rights of the templated policy " + policy.template_name);
    }
    Keep(record, name, {"Hash", "Type", "Policies.Name", "Roles.Name", "TemplatedPolicies.TemplateID"});
  }

 private:
  // Consul Enterprise names the default namespace and partition in every record.
  void ReadDefaultTenant(Value json) {
    for (const char* field : {"Namespace", "Partition", "AuthMethodNamespace"}) {
      if (!IsDefaultTenant(json[field].Text())) other_tenants_.insert(field);
    }
  }

  const char* kind_;
  Value json_;
  ConvertedRecords* converted_;
  std::set<std::string> other_tenants_;
};

// The node's own fields come from the list of nodes.
void ConvertServicesAndChecks(Value node, ConvertedRecords* converted) {
  for (const Value& json : node["Services"].Items()) ConvertService(node["Node"].Text(), json, converted);
  if (!node["PeerName"].Text().empty()) return;

  for (const Value& json : node["Checks"].Items()) {
    const Service service{json["Node"].Text(), json["ServiceID"].Text()};
    if (service.id.empty() || converted->rows.contains(RowKeyOf(service))) ConvertCheck(json, converted);
  }
}

void ConvertPolicy(Value json, ConvertedRecords* converted) {
  const Policy policy = ParsePolicy(json);
  RecordConverter converter("policies", json, converted);
  if (!ParseRules(policy.rules, Syntax::kCurrent).ok())
    converter.Drop(policy.name, "Rules that Quorate cannot parse, and treats as denying everything");
  converter.Keep(policy, policy.name, {"Hash"});
}

// Consul's templates may have expressions, but Quorate's only placeholders.
void ConvertQuery(Value json, ConvertedRecords* converted) {
  const PreparedQuery query = ParseQuery(json);
  RecordConverter converter("prepared queries", json, converted);
  if (!ValidateTemplate(query).ok()) converter.Drop(query.id, "a Template that Quorate cannot fill in");
  converter.Keep(query, query.id);
}

// A method of another type is left out, because its configuration can hold credentials that nothing here would use.
void ConvertAuthMethod(Value json, ConvertedRecords* converted) {
  const AuthMethod method = ParseAuthMethod(json);
  RecordConverter converter("auth methods", json, converted);
  if (method.type != kJwtMethodType)
    return converter.Drop(method.id, "all of Type " + method.type + ", with their binding rules");
  Input config(method.config);
  ReadJwtConfig(config.root());
  for (const std::string& field : config.root().UnreadFields()) converter.Drop(method.id, "Config." + field);
  if (const Status valid = config.status("a Config with which nobody can log in: "); !valid.ok())
    converter.Drop(method.id, valid.message());
  converter.Keep(method, method.id);
}

void ConvertBindingRule(Value json, ConvertedRecords* converted) {
  const BindingRule rule = ParseBindingRule(json);
  RecordConverter converter("binding rules", json, converted);
  if (rule.bind_type == "templated-policy" && FindPolicyTemplate(rule.bind_name) == nullptr)
    converter.Drop(rule.id, "the rights of the templated policy " + rule.bind_name);
  converter.Keep(rule, rule.id);
}

}  // namespace

void ConvertedRecords::Add(const ConvertedRecords& other) {
  rows.insert(other.rows.begin(), other.rows.end());
  for (const auto& [field, names] : other.dropped)
    dropped[field].insert(dropped[field].end(), names.begin(), names.end());
}

bool ConvertService(const std::string& node, Value json, ConvertedRecords* converted) {
  Service service = ParseStoredService(json);
  service.node = node;
  const std::string name = service.node + "/" + service.id;
  const std::string kind = json["Kind"].Text();

  RecordConverter converter("services", json, converted);
  if (!kind.empty() && kind != "typical") {
    converter.Drop(name, "all of Kind " + kind + ", with their checks");
    return false;
  }
  if (!json["PeerName"].Text().empty()) {
    converter.Drop(name, "all that come from a peer, with their checks");
    return false;
  }
  if (service.id == "consul") return false;  // The members register themselves in place of the old servers.

  converter.Keep(service, name, {"Datacenter", "ContentHash"});
  return true;
}

void ConvertCheck(Value json, ConvertedRecords* converted) {
  const Check check = ParseCheck(json);
  // The interval and timeout repeat a part of the definition, which the check's agent keeps.
  RecordConverter("checks", json, converted).Keep(check, check.node + "/" + check.id, {"Interval", "Timeout"});
}

void ConvertRecord(RecordKind kind, Value json, ConvertedRecords* converted) {
  const auto keep = [&](const char* list, const auto& record, const char* name_field) {
    RecordConverter(list, json, converted).Keep(record, json[name_field].Text());
  };
  if (kind == RecordKind::kEntry) keep("keys", ParseEntry(json), "Key");
  if (kind == RecordKind::kSession) keep("sessions", ParseSession(json), "ID");
  if (kind == RecordKind::kNode) keep("nodes", ParseNode(json), "Node");
  if (kind == RecordKind::kPreparedQuery) ConvertQuery(json, converted);
  if (kind == RecordKind::kService) ConvertServicesAndChecks(json, converted);
  if (kind == RecordKind::kPolicy) ConvertPolicy(json, converted);
  if (kind == RecordKind::kAuthMethod) ConvertAuthMethod(json, converted);
  if (kind == RecordKind::kBindingRule) ConvertBindingRule(json, converted);
  if (kind == RecordKind::kRole)
    RecordConverter("roles", json, converted).KeepWithGrants(ParseRole(json), json["Name"].Text());
  if (kind == RecordKind::kToken) {
    Token token = ParseToken(json);
    // Consul gives a legacy token its accessor id only a moment after creating it.
    if (token.id.empty()) token.id = UuidOf(Sha256::Of("accessor of " + token.secret));
    RecordConverter("tokens", json, converted).KeepWithGrants(token, token.id);
  }
}

std::string ListSomeNames(const std::string& heading, const std::vector<std::string>& names) {
  constexpr std::size_t kNamesShown = 10;
  std::string list;
  for (std::size_t i = 0; i < std::min(names.size(), kNamesShown); ++i)
    list.append(i == 0 ? "" : ", ").append(names[i]);
  if (names.size() > kNamesShown) list += " and " + std::to_string(names.size() - kNamesShown) + " more";
  return heading + ": " + list + ".";
}

bool LacksDefinition(const Check& check) {
  return !check.type.empty() && check.type != "maintenance" && check.definition == CheckDefinition();
}

void AdoptCheck(bool on_member, const CheckDefinition* known, std::uint64_t grace_ns, Check* check) {
  const bool is_serf = check->id == kSerfHealth;
  if (!is_serf && !LacksDefinition(*check)) return;

  check->definition_hidden = true;
  check->run_by_agent = !on_member && !is_serf;
  if (known != nullptr) {
    check->definition = *known;
  } else if (is_serf || check->type == "ttl") {
    check->definition.ttl_ns = grace_ns;
  } else if (on_member) {
    check->status = kCritical;
    check->output = kNoDefinitionOutput;
  }
}

}  // namespace quorate::frontend::consul::migration
