// Functions that parse records from Consul's JSON. They accept both request bodies and Consul's responses, including
// the indexes, so imports can use them too. They may be called on any thread.
//
// A function that takes a Value records its errors in that value's Input.
#pragma once

#include <string_view>
#include <vector>

#include "frontend/consul/input.h"

namespace quorate::frontend::consul {

// Returns the error of a request body, in place of Input::status. Call it after all fields have been read. It also
// refuses the non-empty fields that must not be dropped in silence (known_fields.cc).
Status FinishRequest(Input& input, const char* prefix = "Request decode failed: ");

// Reads a name or id, which must have at most kNameBytesMax bytes and no zero byte.
std::string ParseName(Value json);
// Returns the items of the "Checks" array, of which there may be at most 1,024.
std::vector<Value> CheckValuesOf(Value registration);
void RejectMeshFields(Value service);
// Returns true for the default namespace or partition. No others exist, but newer clients may name the default.
bool IsDefaultTenant(std::string_view name);

Entry ParseEntry(Value json);
Session ParseSession(Value json);  // Applies no defaults.
Node ParseNode(Value json);
// Leaves Service::node empty. If there are named ports, NormalizeService has yet to validate them and set the port.
Service ParseService(Value json);
Service ParseStoredService(Value json);  // For Consul's responses and files, which may repeat the default port.
Check ParseCheck(Value json);
PreparedQuery ParseQuery(Value json);
Policy ParsePolicy(Value json);
// A link to a policy or role that has a name but no id is returned as kLinkByNamePrefix followed by the name.
inline constexpr char kLinkByNamePrefix = '=';
Role ParseRole(Value json);
Token ParseToken(Value json);
TemplateVariables ParseTemplateVariables(Value json);
AuthMethod ParseAuthMethod(Value json);  // Does not validate the configuration (login/jwt_config.h).
BindingRule ParseBindingRule(Value json);

// ParseAgentService and ParseAgentCheck parse and validate the bodies of /v1/agent/service/register and
// /v1/agent/check/register. They fill in default ids and names, but leave the node empty.
struct Registration {
  Service service;
  std::vector<Check> checks;
};
// Only an agent's local files may define scripts. ScriptOf returns the command of an accepted script.
enum class Scripts : std::uint8_t { kRefuse, kAccept };
Result<Registration> ParseAgentService(std::string_view body, Scripts scripts = Scripts::kRefuse);
Result<Check> ParseAgentCheck(std::string_view body, Scripts scripts = Scripts::kRefuse);
Strings ScriptOf(const CheckDefinition& definition);

// These fill in defaults and validate a record before it is written to the catalog.
Status NormalizeNode(const Options& options, Node* node);
Status NormalizeService(Service* service);

// A definition stores its TLSServerName among its HTTP headers, under a name that is not a valid header name, so that
// all versions store the same row. DisableRedirects, TCPUseTLS, FailuresBeforeWarning and the use of UDP are further
// values under that name, which older versions ignore. These functions return the real headers and those settings.
Pairs HeaderOf(const CheckDefinition& definition);
std::string ServerNameOf(const CheckDefinition& definition);
bool FollowsRedirects(const CheckDefinition& definition);
bool IsUdp(const CheckDefinition& definition);  // If so, CheckDefinition::tcp holds the UDP address.
bool UsesTcpWithTls(const CheckDefinition& definition);
std::int64_t FailuresBeforeWarning(const CheckDefinition& definition);  // The default is failures_before_critical.

// Returns Consul's error message if `meta` is invalid, or else an empty string.
std::string ValidateMeta(const Pairs& meta);
bool IsWildcardAddress(std::string_view address);
bool IsValidCheckStatus(std::string_view status);
std::string CheckTypeOf(const CheckDefinition& definition);
// Returns true for a check that must be run, but whose definition does not say how. An import leaves such checks.
bool NeedsDefinition(const Check& check);
inline constexpr char kNoDefinitionOutput[] = "The agent has no definition of this check: register it again";

}  // namespace quorate::frontend::consul
