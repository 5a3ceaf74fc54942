// Records from Consul's JSON, as clients send it and as Consul answers it, indexes included.
//
// For the API, the agent and the import. Plain functions. What has the wrong type is told to the value's Input.
#pragma once

#include <string_view>
#include <vector>

#include "frontend/consul/input.h"

namespace quorate::frontend::consul {

std::string ParseName(Value json);
std::vector<Value> CheckValuesOf(Value registration);
void RejectMeshFields(Value service);
bool IsDefaultTenant(std::string_view name);  // of a namespace or a partition: newer clients may name the only one

Entry ParseEntry(Value json);
Session ParseSession(Value json);  // no defaults
Node ParseNode(Value json);
Service ParseService(Value json);  // without its node
Check ParseCheck(Value json);
PreparedQuery ParseQuery(Value json);
Policy ParsePolicy(Value json);
// A link that has a name and no id comes as kByName and that name.
inline constexpr char kLinkByNamePrefix = '=';
Role ParseRole(Value json);
Token ParseToken(Value json);

// The bodies of /v1/agent/service/register and /v1/agent/check/register, checked, with ids and names filled in, and
// without a node.
struct Registration {
  Service service;
  std::vector<Check> checks;
};
Result<Registration> ParseAgentService(std::string_view body);
Result<Check> ParseAgentCheck(std::string_view body);

// As the catalogue takes them: defaults filled in, and checked.
Status NormalizeNode(const Options& options, Node* node);
Status NormalizeService(Service* service);

// A definition keeps its TLSServerName among its headers, under a name that none can have: every version stores that
// alike. These two part them again.
Pairs HeaderOf(const CheckDefinition& definition);
std::string ServerNameOf(const CheckDefinition& definition);

// Empty, or what is wrong in Consul's words.
std::string ValidateMeta(const Pairs& meta);
bool IsWildcardAddress(std::string_view address);
bool IsValidCheckStatus(std::string_view status);
std::string CheckTypeOf(const CheckDefinition& definition);

}  // namespace quorate::frontend::consul
