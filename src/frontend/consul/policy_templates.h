// The built-in templates that the templated policies of tokens and roles name. These functions may be called on any
// thread.
//
// A template yields parsed rules, and its variable only ever becomes the name in an exact rule. No text is parsed after
// the substitution, so a variable cannot add a rule, whatever characters it has.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/consul/options.h"
#include "frontend/consul/rules.h"

namespace quorate::frontend::consul {

inline constexpr char kServiceTemplate[] = "builtin/service", kNodeTemplate[] = "builtin/node";
inline constexpr std::string_view kNamePlaceholder = "{{.Name}}";

struct PolicyTemplate {
  std::string_view name, description;
  std::vector<Rule> rules;  // A rule's name may begin with kNamePlaceholder.

  bool needs_name() const;
  std::vector<Rule> Instantiate(const std::string& variable) const;
};

std::span<const PolicyTemplate> PolicyTemplates();                // Sorted by name.
const PolicyTemplate* FindPolicyTemplate(std::string_view name);  // Returns null if there is none.
Status ValidateTemplatedPolicy(const TemplatedPolicy& policy);

}  // namespace quorate::frontend::consul
