#include "frontend/consul/routes/bindings.h"

#include <algorithm>

#include "frontend/consul/policy_templates.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kBoundNameBytesMax = 256, kSelectorBytesMax = 16 << 10;
constexpr char kTemplatedBindType[] = "templated-policy";

enum class LetterCase : std::uint8_t { kKeep, kLower };

// Replaces each "${name}" in `text`. "$${" stands for a literal "${".
Result<std::string> Interpolate(std::string_view text, const BindVariables& variables, LetterCase letter_case) {
  std::string result;
  while (!text.empty() && result.size() <= kNameBytesMax) {
    if (!text.starts_with("${")) {
      const bool escaped = text.starts_with("$${");
      result += text.substr(escaped ? 1 : 0, escaped ? 2 : 1);
      text.remove_prefix(escaped ? 3 : 1);
      continue;
    }
    const std::size_t end = text.find('}');
    if (end == text.npos) return Error("\"${\" is not closed");
    std::string name(text.substr(2, end - 2));
    name.erase(0, name.find_first_not_of(' '));
    name.erase(name.find_last_not_of(' ') + 1);
    const auto variable = variables.find(name);
    if (variable == variables.end()) return Error("unknown variable accessed: " + name);
    result += letter_case == LetterCase::kLower ? Lower(variable->second) : variable->second;
    text.remove_prefix(end + 1);
  }
  if (result.size() > kNameBytesMax) return Error("the interpolated name is too long");
  return result;
}

Result<TemplatedPolicy> BoundTemplatedPolicy(const BindingRule& rule, const BindVariables& variables) {
  ASSIGN_OR_RETURN(const std::string name, Interpolate(rule.bind_variables.name, variables, LetterCase::kLower));
  TemplatedPolicy policy{rule.bind_name, {rule.bind_variables.present, name}};
  RETURN_IF_ERROR(ValidateTemplatedPolicy(policy));
  return policy;
}

// Returns the name of the service, node, role or policy that `rule` binds.
Result<std::string> BoundName(const BindingRule& rule, const BindVariables& variables) {
  Result<std::string> name = Interpolate(rule.bind_name, variables, LetterCase::kLower);
  RETURN_IF_ERROR(name.status());
  // The name of a policy may have a slash, but only the rule itself may supply it. Otherwise a claim could select a
  // built-in policy.
  std::string plain = *name;
  const std::size_t slash = plain.find('/');
  if (rule.bind_type == "policy" && slash != plain.npos && rule.bind_name.starts_with(plain.substr(0, slash + 1)))
    plain.erase(0, slash + 1);
  if (IsPlainName(plain) && name->size() <= kBoundNameBytesMax) return name;
  return Error("computed " + Quote(rule.bind_type) + " bind name for bind target is invalid: " + Quote(*name));
}

template <class Record>
void LinkByName(const Store& store, const std::string& name, Strings* ids) {
  const Record* record = store.Lookup<Record>(By::kName, Lower(name)).first();
  if (record != nullptr && std::ranges::count(*ids, record->id) == 0) ids->push_back(record->id);
}

}  // namespace

BindVariables VariablesOf(const JwtConfig& config, const LoginIdentity& identity) {
  BindVariables variables;
  for (const Pair& mapping : config.value_mappings) variables["value." + mapping.value];
  for (const auto& [name, value] : identity.values) variables["value." + name] = value;
  return variables;
}

Status ValidateBindingRule(const BindingRule& rule, const JwtConfig& config) {
  if (rule.selector.size() > kSelectorBytesMax) return Error("invalid Binding Rule: Selector has more than 16 KiB");
  const Result<Filter> selector = Filter::Create(rule.selector, LoginIdentitySchema());
  Output unlimited;
  if (const Status valid = selector.ok() ? selector->Prepare(unlimited) : selector.status(); !valid.ok())
    return Error("invalid Binding Rule: Selector is invalid: " + valid.message());
  if (rule.bind_type.empty()) return Error("Invalid Binding Rule: no BindType is set");
  if (rule.bind_name.empty()) return Error("Invalid Binding Rule: no BindName is set");
  const bool templated = rule.bind_type == kTemplatedBindType;
  if (!templated && std::ranges::count(Strings{"service", "node", "role", "policy"}, rule.bind_type) == 0)
    return Error("Invalid Binding Rule: unknown BindType " + Quote(rule.bind_type));
  if (!templated && !rule.bind_variables.name.empty())
    return Error("Invalid Binding Rule: BindVars cannot be set when BindType is not templated-policy");
  BindVariables samples = VariablesOf(config, {});
  for (auto& [name, value] : samples) value = "fake";
  const Status valid = templated ? BoundTemplatedPolicy(rule, samples).status() : BoundName(rule, samples).status();
  return valid.ok() ? valid : Error("Invalid Binding Rule: invalid BindName or BindVars: " + valid.message());
}

bool SelectorMatches(const BindingRule& rule, const LoginIdentity& identity, Output& out) {
  constexpr std::uint64_t kWorkPerSelector = 1 << 10, kWorkPerSelectorByte = 64;
  if (!out.ChargeWork(kWorkPerSelector + kWorkPerSelectorByte * rule.selector.size())) return false;
  const Result<Filter> selector = Filter::Create(rule.selector, LoginIdentitySchema());
  return selector.ok() && selector->Prepare(out).ok() && selector->Matches({.identity = &identity}, out);
}

Status ApplyBindingRule(const BindingRule& rule, const BindVariables& variables, const Store& store,
                        const std::string& datacenter, Token* token) {
  if (rule.bind_type == kTemplatedBindType) {
    Result<TemplatedPolicy> policy = BoundTemplatedPolicy(rule, variables);
    if (policy.ok()) token->grants.templated.push_back(*policy);
    return policy.status();
  }
  const Result<std::string> name = BoundName(rule, variables);
  RETURN_IF_ERROR(name.status());
  const auto add_identity = [&name](std::vector<AclIdentity>* identities, Strings datacenters) {
    if (std::ranges::count(*identities, *name, &AclIdentity::name) == 0)
      identities->push_back({*name, std::move(datacenters)});
  };
  if (rule.bind_type == "service") add_identity(&token->grants.services, {});
  if (rule.bind_type == "node") add_identity(&token->grants.nodes, {datacenter});
  if (rule.bind_type == "role") LinkByName<Role>(store, *name, &token->roles);
  if (rule.bind_type == "policy") LinkByName<Policy>(store, *name, &token->grants.policies);
  return {};
}

Result<std::string> TokenNameOf(const AuthMethod& method, BindVariables variables) {
  variables["auth_method_type"] = method.type;
  variables["auth_method_name"] = method.id;
  Result<std::string> name = Interpolate(method.token_name_format, variables, LetterCase::kKeep);
  if (!name.ok()) return Error("cannot apply TokenNameFormat: " + name.status().message());
  std::erase(*name, '\0');
  return name;
}

}  // namespace quorate::frontend::consul
