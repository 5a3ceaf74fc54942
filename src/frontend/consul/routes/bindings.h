// Functions that validate binding rules, and turn the rules that match a login into the rights of its token. They may
// be called on any thread that may read their arguments.
//
// Claims are text that the user who logs in may have chosen. They are substituted in a single pass, so a claim cannot
// expand another variable. The result must be a plain name, and it is only ever used as a name, never parsed.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "coord/consul/store.h"
#include "frontend/consul/login/claims.h"
#include "frontend/consul/routes/filter.h"

namespace quorate::frontend::consul {

// The variables that "${...}" may name. Every mapped claim has one, which is empty if the token lacks the claim.
using BindVariables = std::map<std::string, std::string, std::less<>>;
BindVariables VariablesOf(const JwtConfig& config, const LoginIdentity& identity);

Status ValidateBindingRule(const BindingRule& rule, const JwtConfig& config);

// For a Renderer: returns true if the selector of `rule` matches. An invalid selector matches nothing.
bool SelectorMatches(const BindingRule& rule, const LoginIdentity& identity, Output& out);
// Adds what `rule` grants to `token`. A role or policy that does not exist grants nothing.
Status ApplyBindingRule(const BindingRule& rule, const BindVariables& variables, const Store& store,
                        const std::string& datacenter, Token* token);

// Expands the method's TokenNameFormat. Returns an empty name if the method has none.
Result<std::string> TokenNameOf(const AuthMethod& method, BindVariables variables);

}  // namespace quorate::frontend::consul
