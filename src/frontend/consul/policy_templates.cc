#include "frontend/consul/policy_templates.h"

#include <algorithm>

#include "coord/consul/operations.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

std::vector<PolicyTemplate> MakePolicyTemplates() {
  using enum Resource;
  const auto read_all = [](Resource resource) { return Rule{resource, "", true, AccessLevel::kRead}; };
  const auto write_all = [](Resource resource) { return Rule{resource, "", true, AccessLevel::kWrite}; };
  const auto write_own = [](Resource resource, const char* suffix = "") {
    return Rule{resource, std::string(kNamePlaceholder) + suffix, false, AccessLevel::kWrite};
  };
  return {
      {"builtin/api-gateway",
       "Allows a gateway to register itself and to discover services.",
       {read_all(kNode), read_all(kService), write_own(kService)}},
      {"builtin/dns",
       "Allows DNS to look up nodes, services and prepared queries.",
       {read_all(kNode), read_all(kService), read_all(kQuery)}},
      {kNodeTemplate, "Allows an agent to register its node.", {write_own(kNode), read_all(kService)}},
      {"builtin/nomad-client",
       "Allows a Nomad client to register services and to read keys.",
       {read_all(kAgent), read_all(kNode), write_all(kService), read_all(kKey)}},
      {"builtin/nomad-server",
       "Allows a Nomad server to register services and to manage ACLs.",
       {write_all(kAcl), read_all(kAgent), read_all(kNode), write_all(kService)}},
      {kServiceTemplate,
       "Allows a service to register itself and to discover others.",
       {write_own(kService), write_own(kService, "-sidecar-proxy"), read_all(kService), read_all(kNode)}},
  };
}

}  // namespace

bool PolicyTemplate::needs_name() const {
  return std::ranges::any_of(rules, [](const Rule& rule) { return !rule.name.empty(); });
}

std::vector<Rule> PolicyTemplate::Instantiate(const std::string& variable) const {
  std::vector<Rule> instantiated = rules;
  for (Rule& rule : instantiated) {
    if (!rule.name.empty()) rule.name.replace(0, kNamePlaceholder.size(), variable);
  }
  return instantiated;
}

std::span<const PolicyTemplate> PolicyTemplates() {
  static const std::vector<PolicyTemplate> templates = MakePolicyTemplates();
  return templates;
}

const PolicyTemplate* FindPolicyTemplate(std::string_view name) {
  const std::span<const PolicyTemplate> templates = PolicyTemplates();
  const auto found = std::ranges::find(templates, name, &PolicyTemplate::name);
  return found == templates.end() ? nullptr : &*found;
}

Status ValidateTemplatedPolicy(const TemplatedPolicy& policy) {
  const PolicyTemplate* base = FindPolicyTemplate(policy.template_name);
  if (base == nullptr) return Error("no such ACL templated policy with Name " + Quote(policy.template_name));
  if (!base->needs_name() || IsPlainName(policy.variables.name)) return {};
  return Error("validation error for templated policy " + Quote(policy.template_name) + ": invalid name " +
               Quote(policy.variables.name) + ". Only alphanumeric characters, '-' and '_' are allowed");
}

}  // namespace quorate::frontend::consul
