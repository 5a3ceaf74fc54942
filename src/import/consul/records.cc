#include "import/consul/records.h"

#include <algorithm>
#include <initializer_list>
#include <set>
#include <type_traits>
#include <utility>

#include "frontend/consul/login/jwt_config.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/policy_templates.h"

namespace quorate::cli::consul {
namespace {

namespace api = frontend::consul;
using api::RecordKind;

// RecordConverter converts one record.
class RecordConverter {
 public:
  RecordConverter(const char* kind, api::Value json, ConvertedRecords* converted)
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
    if constexpr (std::is_same_v<Record, api::Session>) {
      for (const api::Value& check : json_["ServiceChecks"].Items()) ReadDefaultTenant(check);
    }
    if constexpr (std::is_same_v<Record, api::PreparedQuery>) ReadDefaultTenant(json_["Service"]);
    const api::Strings unread = json_.UnreadFields();
    for (const std::string& field : std::set(unread.begin(), unread.end())) {
      if (std::ranges::count(derived, field) == 0) Drop(name, field);
    }
    for (const std::string& field : std::exchange(other_tenants_, {})) Drop(name, field);
  }

  // For a role or token. An unknown template stays in the record, but grants nothing.
  template <class Record>
  void KeepWithGrants(const Record& record, const std::string& name) {
    for (const api::TemplatedPolicy& policy : record.grants.templated) {
      if (api::FindPolicyTemplate(policy.template_name) == nullptr)
        Drop(name, "the rights of the templated policy " + policy.template_name);
    }
    Keep(record, name, {"Hash", "Policies.Name", "Roles.Name", "TemplatedPolicies.TemplateID"});
  }

 private:
  // Consul Enterprise names the default namespace and partition in every record.
  void ReadDefaultTenant(api::Value json) {
    for (const char* field : {"Namespace", "Partition", "AuthMethodNamespace"}) {
      if (!api::IsDefaultTenant(json[field].Text())) other_tenants_.insert(field);
    }
  }

  const char* kind_;
  api::Value json_;
  ConvertedRecords* converted_;
  std::set<std::string> other_tenants_;
};

// The node's own fields come from the list of nodes. The "consul" service of the old servers is not wanted.
void ConvertServicesAndChecks(api::Value node, ConvertedRecords* converted) {
  for (const api::Value& json : node["Services"].Items()) {
    api::Service service = api::ParseService(json);
    service.node = node["Node"].Text();
    const std::string name = service.node + "/" + service.id, kind = json["Kind"].Text();
    RecordConverter converter("services", json, converted);
    if (!kind.empty() && kind != "typical") {
      converter.Drop(name, "all of Kind " + kind + ", with their checks");
    } else if (!json["PeerName"].Text().empty()) {
      converter.Drop(name, "all that come from a peer, with their checks");
    } else if (service.id != "consul") {
      converter.Keep(service, name, {"Datacenter", "ContentHash"});
    }
  }
  if (!node["PeerName"].Text().empty()) return;
  for (const api::Value& json : node["Checks"].Items()) {
    const api::Check check = api::ParseCheck(json);
    if (!check.service_id.empty() && !converted->rows.contains(RowKeyOf(api::Service{check.node, check.service_id})))
      continue;
    // The interval and timeout repeat a part of the definition, which the check's agent keeps.
    RecordConverter("checks", json, converted).Keep(check, check.node + "/" + check.id, {"Interval", "Timeout"});
  }
}

void ConvertPolicy(api::Value json, ConvertedRecords* converted) {
  const api::Policy policy = api::ParsePolicy(json);
  RecordConverter converter("policies", json, converted);
  if (!api::ParseRules(policy.rules, api::Syntax::kCurrent).ok())
    converter.Drop(policy.name, "Rules that Quorate cannot parse, and treats as denying everything");
  converter.Keep(policy, policy.name, {"Hash"});
}

// A method of another type is left out, because its configuration can hold credentials that nothing here would use.
void ConvertAuthMethod(api::Value json, ConvertedRecords* converted) {
  const api::AuthMethod method = api::ParseAuthMethod(json);
  RecordConverter converter("auth methods", json, converted);
  if (method.type != api::kJwtMethodType)
    return converter.Drop(method.id, "all of Type " + method.type + ", with their binding rules");
  api::Input config(method.config);
  api::ReadJwtConfig(config.root());
  for (const std::string& field : config.root().UnreadFields()) converter.Drop(method.id, "Config." + field);
  if (const Status valid = config.status("a Config with which nobody can log in: "); !valid.ok())
    converter.Drop(method.id, valid.message());
  converter.Keep(method, method.id);
}

void ConvertBindingRule(api::Value json, ConvertedRecords* converted) {
  const api::BindingRule rule = api::ParseBindingRule(json);
  RecordConverter converter("binding rules", json, converted);
  if (rule.bind_type == "templated-policy" && api::FindPolicyTemplate(rule.bind_name) == nullptr)
    converter.Drop(rule.id, "the rights of the templated policy " + rule.bind_name);
  converter.Keep(rule, rule.id);
}

}  // namespace

void ConvertedRecords::Add(const ConvertedRecords& other) {
  rows.insert(other.rows.begin(), other.rows.end());
  for (const auto& [field, names] : other.dropped)
    dropped[field].insert(dropped[field].end(), names.begin(), names.end());
}

void ConvertRecord(RecordKind kind, api::Value json, ConvertedRecords* converted) {
  const auto keep = [&](const char* list, const auto& record, const char* name_field) {
    RecordConverter(list, json, converted).Keep(record, json[name_field].Text());
  };
  if (kind == RecordKind::kEntry) keep("keys", api::ParseEntry(json), "Key");
  if (kind == RecordKind::kSession) keep("sessions", api::ParseSession(json), "ID");
  if (kind == RecordKind::kNode) keep("nodes", api::ParseNode(json), "Node");
  if (kind == RecordKind::kPreparedQuery) keep("prepared queries", api::ParseQuery(json), "ID");
  if (kind == RecordKind::kService) ConvertServicesAndChecks(json, converted);
  if (kind == RecordKind::kPolicy) ConvertPolicy(json, converted);
  if (kind == RecordKind::kAuthMethod) ConvertAuthMethod(json, converted);
  if (kind == RecordKind::kBindingRule) ConvertBindingRule(json, converted);
  if (kind == RecordKind::kRole)
    RecordConverter("roles", json, converted).KeepWithGrants(api::ParseRole(json), json["Name"].Text());
  if (kind == RecordKind::kToken)
    RecordConverter("tokens", json, converted).KeepWithGrants(api::ParseToken(json), json["AccessorID"].Text());
}

}  // namespace quorate::cli::consul
