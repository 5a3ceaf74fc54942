// Handlers for /v1/acl: policies, roles and tokens.
#include "frontend/consul/routes/acl_routes.h"

#include <algorithm>
#include <map>
#include <set>
#include <type_traits>

#include "base/quantities.h"
#include "base/sha256.h"
#include "base/time_units.h"
#include "coord/consul/credential_token.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/policy_templates.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::string_view kReservedIds = "00000000-0000-0000-0000-0000000000";
constexpr std::string_view kBuiltinPrefix = "builtin/";

template <class Record>
std::string KindName() {
  return std::is_same_v<Record, Policy> ? "Policy" : std::is_same_v<Record, Role> ? "Role" : "Token";
}

template <class Record>
const Record* FindAcl(const Call& call, std::string_view id) {
  const Record* found = call.store().Find<Record>(Lower(id));
  if constexpr (std::is_same_v<Record, Token>) {
    if (found != nullptr && call.api.acl_resolver().IsExpired(*found)) return nullptr;
  }
  return found;
}

// ---- Formatting. WriteAcl expects an open JSON object, and closes it.

enum class Detail : std::uint8_t { kListed, kWithoutSecret, kFull };

// LinkTargets stands in for the store in a Renderer that writes links to policies and roles.
class LinkTargets {
 public:
  explicit LinkTargets(const Store& store) {
    for (const Policy& policy : store.All<Policy>()) targets_[{Policy::kKind, KeyOf(policy)}] = &policy;
    for (const Role& role : store.All<Role>()) targets_[{Role::kKind, KeyOf(role)}] = &role;
  }
  template <class Record>
  const Record* Find(const std::string& key) const {
    const auto found = targets_.find({Record::kKind, key});
    return found == targets_.end() ? nullptr : static_cast<const Record*>(found->second);
  }

 private:
  std::map<std::pair<RecordKind, std::string>, const void*> targets_;
};

// Deleting a policy or role leaves the links to it in place. Such dangling links are omitted.
template <class Record>
void WriteLinks(Output& out, const auto& store, Output::Name name, const Strings& ids) {
  bool array_open = false;
  for (const std::string& id : ids) {
    const Record* record = store.template Find<Record>(Lower(id));
    if (record == nullptr) continue;
    if (!std::exchange(array_open, true)) out.Array(name);
    out.Object().Text("ID", record->id).Text("Name", record->name).End();
  }
  if (array_open) out.End();
}

void WriteTemplatedPolicies(Output& out, const std::vector<TemplatedPolicy>& policies) {
  if (policies.empty()) return;
  out.Array("TemplatedPolicies");
  for (const TemplatedPolicy& policy : policies) {
    WriteTemplateVariables(out.Object().Text("TemplateName", policy.template_name), "TemplateVariables",
                           policy.variables);
    if (!policy.datacenters.empty()) out.List("Datacenters", policy.datacenters);
    out.End();
  }
  out.End();
}

void WriteGrants(Output& out, const auto& store, const Grants& grants) {
  WriteLinks<Policy>(out, store, "Policies", grants.policies);
  WriteTemplatedPolicies(out, grants.templated);
  if (!grants.services.empty()) {
    out.Array("ServiceIdentities");
    for (const AclIdentity& identity : grants.services) {
      out.Object().Text("ServiceName", identity.name);
      if (!identity.datacenters.empty()) out.List("Datacenters", identity.datacenters);
      out.End();
    }
    out.End();
  }
  if (grants.nodes.empty()) return;
  out.Array("NodeIdentities");
  for (const AclIdentity& identity : grants.nodes)
    out.Object()
        .Text("NodeName", identity.name)
        .Text("Datacenter", identity.datacenters.empty() ? "" : identity.datacenters[0])
        .End();
  out.End();
}

template <class Record>
Output& EndAcl(Output& out, const Record& record) {
  return out.Base64("Hash", Sha256::Of(record.id + std::to_string(record.modify_index))).Indexes(record).End();
}

Output& WriteAcl(Output& out, const auto&, const Policy& policy, Detail detail) {
  out.Text("ID", policy.id).Text("Name", policy.name).Text("Description", policy.description);
  if (detail != Detail::kListed) out.Text("Rules", policy.rules);
  if (detail == Detail::kListed || !policy.datacenters.empty()) out.List("Datacenters", policy.datacenters, "null");
  return EndAcl(out, policy);
}

Output& WriteAcl(Output& out, const auto& store, const Role& role, Detail) {
  WriteGrants(out.Text("ID", role.id).Text("Name", role.name).Text("Description", role.description), store,
              role.grants);
  return EndAcl(out, role);
}

Output& WriteAcl(Output& out, const auto& store, const Token& token, Detail detail) {
  out.Text("AccessorID", token.id);
  if (detail != Detail::kListed) out.Text("SecretID", detail == Detail::kFull ? token.secret : kHiddenSecret);
  WriteGrants(out.Text("Description", token.description), store, token.grants);
  WriteLinks<Role>(out, store, "Roles", token.roles);
  if (!token.legacy_rules.empty())
    detail == Detail::kListed ? out.Bool("Legacy", true) : out.Text("Rules", token.legacy_rules);
  out.Bool("Local", token.local).TextIfNotEmpty("AuthMethod", token.auth_method).TextIfNotEmpty("Name", token.name);
  if (token.expires_ns != 0) out.Text("ExpirationTime", FormatRfc3339Nano(token.expires_ns));
  return EndAcl(out.Text("CreateTime", FormatRfc3339Nano(token.created_ns)), token);
}

// ---- Reads

bool HasServiceIdentity(const Grants& grants, const std::string& service) {
  return std::ranges::any_of(grants.services,
                             [&](const AclIdentity& identity) { return Lower(identity.name) == service; }) ||
         std::ranges::any_of(grants.templated, [&](const TemplatedPolicy& policy) {
           return policy.template_name == kServiceTemplate && Lower(policy.variables.name) == service;
         });
}

template <class Record>
Status ListAcls(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  if (call.BlockIfUnchanged(TopicKind::kAcls)) return {};
  [[maybe_unused]] const auto matches_parameter = [&call](const char* parameter, const Strings& ids) {
    return call.request[parameter].empty() || std::ranges::count(ids, call.request[parameter]) != 0;
  };
  [[maybe_unused]] const std::string method = Lower(call.request["authmethod"]),
                                     service = Lower(call.request["servicename"]);
  std::vector<const Record*> records;
  for (const Record& record : call.store().All<Record>()) {
    bool wanted = FindAcl<Record>(call, record.id) != nullptr;
    if constexpr (requires { record.grants; }) wanted = wanted && matches_parameter("policy", record.grants.policies);
    if constexpr (requires { record.roles; }) {
      wanted = wanted && matches_parameter("role", record.roles) &&
               (method.empty() || Lower(record.auth_method) == method) &&
               (service.empty() || HasServiceIdentity(record.grants, service));
    }
    if (wanted) records.push_back(&record);
  }
  return call.RenderArray(std::move(records), [targets = LinkTargets(call.store())](Output& out, const Record* record) {
    WriteAcl(out.Object(), targets, *record, Detail::kListed);
  });
}

template <class Record, bool kNamed = false>
Status GetAcl(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  if (call.BlockIfUnchanged(TopicKind::kAcls)) return {};
  // Consul's Go client escapes a name twice, which matters for the slash in the name of a policy.
  const std::string name = Lower(UnescapeUrl(call.request.name, false).value_or(""));
  const Record* found =
      kNamed ? call.store().Lookup<Record>(By::kName, name).first() : FindAcl<Record>(call, call.request.name);
  if (found == nullptr) return std::is_same_v<Record, Role> ? call.Send(404) : AclNotFound();
  return call.SendJson(WriteAcl(Output().Object(), call.store(), *found,
                                call.rights().CanWrite(Resource::kAcl) ? Detail::kFull : Detail::kWithoutSecret));
}

Status GetOwnToken(Call& call) {
  if (call.BlockIfUnchanged(TopicKind::kAcls)) return {};
  const Token* token = call.api.acl_resolver().TokenOf(call.store(), call.request.token);
  if (token == nullptr || (call.request.token.empty() && token->id == kAnonymousToken)) return AclNotFound();
  return call.SendJson(WriteAcl(Output().Object(), call.store(), *token, Detail::kFull));
}

// ---- Writes

template <class Record>
Status ResolveLinks(const Store& store, Strings* links) {
  Strings ids;
  std::set<std::string_view> seen;
  for (const std::string& link : *links) {
    const bool named = link.starts_with(kLinkByNamePrefix);
    const Record* found =
        named ? store.Lookup<Record>(By::kName, Lower(link.substr(1))).first() : store.Find<Record>(Lower(link));
    if (found == nullptr)
      return Error("No such ACL " + Lower(KindName<Record>()) + (named ? " with name " : " with ID ") +
                   Quote(link.substr(named ? 1 : 0)));
    if (seen.insert(found->id).second) ids.push_back(found->id);
  }
  *links = std::move(ids);
  return {};
}

Status ResolveGrants(const Call& call, Grants* grants) {
  constexpr char kInvalid[] = " has an invalid name. Only alphanumeric characters, '-' and '_' are allowed";
  for (const AclIdentity& service : grants->services) {
    if (!IsPlainName(service.name)) return Error("Service identity " + Quote(service.name) + kInvalid);
  }
  for (const AclIdentity& node : grants->nodes) {
    if (!IsPlainName(node.name)) return Error(std::string("Node identity") + kInvalid);
    if (node.datacenters[0].empty()) return Error("Node identity is missing the datacenter field");
  }
  for (const TemplatedPolicy& policy : grants->templated) RETURN_IF_ERROR(ValidateTemplatedPolicy(policy));
  return ResolveLinks<Policy>(call.store(), &grants->policies);
}

// Uses a compare-and-set, so that an update cannot recreate a record that was deleted concurrently.
template <class Record>
Status SaveAcl(Call& call, Record record) {
  const Record* old = FindAcl<Record>(call, record.id);
  record.modify_index = old == nullptr ? 0 : old->modify_index;
  return call.Write({Op(Verb::kCas, record)}, [](Call& resumed, const Outcome& outcome) {
    return resumed.SendJson(WriteAcl(Output().Object(), resumed.store(),
                                     Unpack<Record>(outcome.results[0]).value_or(Record()), Detail::kFull));
  });
}

// The name of a policy may have a prefix that ends with a slash. The prefix "builtin/" is reserved.
template <class Record>
bool IsValidAclName(std::string_view name, std::string_view id) {
  const std::size_t slash = name.find('/');
  if (!std::is_same_v<Record, Policy> || slash == name.npos) return IsPlainName(name);
  return IsPlainName(name.substr(0, slash)) && IsPlainName(name.substr(slash + 1)) &&
         (id == kReadOnlyPolicy || !Lower(name).starts_with(kBuiltinPrefix));
}

// Returns the name that errors use for a built-in policy, or an empty string for any other id.
std::string BuiltinPolicyName(std::string_view id) {
  return id == kManagementPolicy ? "global-management" : id == kReadOnlyPolicy ? "global-read-only" : "";
}

// Validates a policy or a role, and sets its id.
template <class Record>
Status ValidateAndAssignId(const Call& call, Record* record) {
  const std::string kind_name = KindName<Record>();
  const std::string& id = call.request.name;
  if (!record->id.empty() && record->id != id)
    return BadRequest("Bad request: " + kind_name + " ID in URL and payload do not match");
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  if (record->name.empty()) return Error("Invalid " + kind_name + ": no Name is set");
  if (!IsValidAclName<Record>(record->name, id))
    return Error("Invalid " + kind_name + ": invalid Name. Only alphanumeric characters, '-' and '_' are allowed");
  if (!id.empty() && FindAcl<Record>(call, id) == nullptr) return Error("cannot find " + Lower(kind_name) + " " + id);
  record->id = id.empty() ? NewUuid(call.api.group().random) : id;
  return {};
}

Status PutPolicy(Call& call) {
  Input in(call.request.body);
  Policy policy = ParsePolicy(in.root());
  RETURN_IF_ERROR(FinishRequest(in, "Bad request: Policy decoding failed: "));
  RETURN_IF_ERROR(ValidateAndAssignId(call, &policy));
  if (const std::string builtin = BuiltinPolicyName(policy.id);
      !builtin.empty() && (!policy.datacenters.empty() || policy.rules != FindAcl<Policy>(call, policy.id)->rules)) {
    return Error("Changing the Rules for the builtin " + builtin + " policy is not permitted");
  }
  RETURN_IF_ERROR(ParseRules(policy.rules, Syntax::kCurrent).status());
  return SaveAcl(call, std::move(policy));
}

Status PutRole(Call& call) {
  Input in(call.request.body);
  Role role = ParseRole(in.root());
  RETURN_IF_ERROR(FinishRequest(in, "Bad request: Role decoding failed: "));
  RETURN_IF_ERROR(ValidateAndAssignId(call, &role));
  RETURN_IF_ERROR(ResolveGrants(call, &role.grants));
  return SaveAcl(call, std::move(role));
}

Status ChooseId(const Call& call, const std::string& field, std::string* id) {
  if (id->empty()) *id = NewUuid(call.api.group().random);
  if (!IsUuid(*id)) return Error("Invalid Token: " + field + " is not a valid UUID");
  if (call.store().Find<Token>(Lower(*id)) != nullptr || !call.store().Lookup<Token>(By::kName, *id).empty())
    return Error("Invalid Token: " + field + " is already in use");
  if (field == "AccessorID" && CredentialOfToken(Lower(*id)))
    return Error("Invalid Token: this AccessorID is reserved for `quorate credentials`");
  return id->starts_with(kReservedIds)
             ? Error("Invalid Token: UUIDs with the prefix " + Quote(kReservedIds) + " are reserved")
             : Status();
}

Status InitNewToken(const Call& call, std::uint64_t ttl_ns, Token* token) {
  RETURN_IF_ERROR(ChooseId(call, "AccessorID", &token->id));
  RETURN_IF_ERROR(ChooseId(call, "SecretID", &token->secret));
  token->created_ns = call.api.group().clock.WallNs();
  if (token->expires_ns != 0) {
    if (ttl_ns != 0) return Error("Token Expiration TTL and Expiration Time cannot both be set");
    if (token->expires_ns <= token->created_ns) return Error("ExpirationTime cannot be before CreateTime");
    ttl_ns = static_cast<std::uint64_t>(token->expires_ns - token->created_ns);
  }
  if (ttl_ns == 0) return {};
  if (const std::uint64_t clamped_ns = std::clamp(ttl_ns, kTokenTtlMinNs, kTokenTtlMaxNs); clamped_ns != ttl_ns) {
    return Error(std::string("ExpirationTime cannot be ") + (ttl_ns < clamped_ns ? "less" : "more") + " than " +
                 FormatGoDuration(clamped_ns) + " in the future (was " + FormatGoDuration(ttl_ns) + ")");
  }
  token->expires_ns = token->created_ns + static_cast<std::int64_t>(ttl_ns);
  return {};
}

Status ValidateTokenUpdate(const Call& call, std::uint64_t ttl_ns, Token* token) {
  const std::string& id = call.request.name;
  if (!token->id.empty() && token->id != id)
    return BadRequest("Bad request: Token Accessor ID in URL and payload do not match");
  const Token* old = FindAcl<Token>(call, id);
  if (old == nullptr) return Error("Cannot find token " + Quote(id));
  if (!token->secret.empty() && token->secret != old->secret)
    return Error("Changing a tokens SecretID is not permitted");
  if (token->local != old->local) return Error("cannot toggle local mode of " + id);
  if (ttl_ns != 0 || (token->expires_ns != 0 && token->expires_ns != old->expires_ns))
    return Error("Cannot change expiration time of " + id);
  if (!token->auth_method.empty() && token->auth_method != old->auth_method)
    return Error("Cannot change AuthMethod of " + id);
  token->auth_method = old->auth_method;
  if (token->name.empty()) token->name = old->name;
  token->id = old->id;
  token->secret = old->secret;
  token->created_ns = old->created_ns;
  token->expires_ns = old->expires_ns;
  return {};
}

Status CloneToken(Call& call, const std::string& description) {
  const Token* old = FindAcl<Token>(call, call.request.name.substr(0, call.request.name.rfind('/')));
  if (old == nullptr) return AclNotFound();
  if (!old->legacy_rules.empty()) return Error("Cannot clone a legacy ACL with this endpoint");
  if (!old->auth_method.empty()) return Error("Cannot clone a token created from an auth method");
  Token token{.description = description.empty() ? old->description : description,
              .grants = old->grants,
              .roles = old->roles,
              .local = old->local,
              .expires_ns = old->expires_ns};
  return CreateToken(call, 0, std::move(token));
}

Status PutToken(Call& call) {
  Input in(call.request.BodyOrEmptyObject());
  Token token = ParseToken(in.root());
  const std::uint64_t ttl_ns = in["ExpirationTTL"].Duration();
  if (in["ExpirationTTL"].raw().find('-') < 2) return Error("Token Expiration TTL should be > 0");
  RETURN_IF_ERROR(FinishRequest(in, "Bad request: Token decoding failed: "));
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  if (call.request.name.ends_with("/clone")) return CloneToken(call, token.description);
  if (call.request.name.empty() && !token.auth_method.empty())
    return Error("AuthMethod field is disallowed outside of Login");
  RETURN_IF_ERROR(call.request.name.empty() ? InitNewToken(call, ttl_ns, &token)
                                            : ValidateTokenUpdate(call, ttl_ns, &token));
  RETURN_IF_ERROR(ResolveGrants(call, &token.grants));
  RETURN_IF_ERROR(ResolveLinks<Role>(call.store(), &token.roles));
  return token.legacy_rules.empty() ? SaveAcl(call, std::move(token))
                                    : Error("Rules cannot be specified for this token");
}

template <class Record>
Status DeleteAcl(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  const std::string id = Lower(call.request.name);
  if (const std::string builtin = BuiltinPolicyName(id); std::is_same_v<Record, Policy> && !builtin.empty())
    return Error("Delete operation not permitted on the builtin " + builtin + " policy");
  if (id == kAnonymousToken) return Error("Delete operation not permitted on the anonymous token");
  const Token* request_token = call.api.acl_resolver().TokenOf(call.store(), call.request.token);
  if (request_token != nullptr && KeyOf(*request_token) == id)
    return Error("Deletion of the request's authorization token is not permitted");
  return call.Write({Op(Verb::kDelete, Record{id})}, Call::RespondTrue);
}

// Imported tokens count as a completed bootstrap. Otherwise the first client to call this would gain control of them.
Status Bootstrap(Call& call) {
  static constexpr auto kRefusal = [](const Store& store) {
    const Note* note = store.Find<Note>(kBootstrapNote);
    return Denied("ACL bootstrap no longer allowed (reset index: " +
                  std::to_string(note == nullptr ? 0 : note->create_index) + ")");
  };
  if (call.store().Find<Note>(kBootstrapNote) != nullptr) return kRefusal(call.store());
  std::size_t credential_tokens = 0;
  for ([[maybe_unused]] const Token& token : call.store().All<Token>(kCredentialTokenPrefix)) ++credential_tokens;
  if (call.store().count<Token>() - credential_tokens > 1) return kRefusal(call.store());
  // The token of a service passes --require-auth, but must not lead to the management token.
  if (credential_tokens != 0 && !call.request.from_administrator)
    return Denied("only the certificate of root may bootstrap the ACLs");

  Input in(call.request.BodyOrEmptyObject());
  Token token{.secret = in["BootstrapSecret"].Text(),
              .description = "Bootstrap Token (Global Management)",
              .grants = {{kManagementPolicy}},
              .legacy_type = "management"};
  RETURN_IF_ERROR(FinishRequest(in, "Bad request: Token decoding failed: "));
  RETURN_IF_ERROR(InitNewToken(call, 0, &token));
  return call.Propose(
      {Op(Verb::kSet, token), Op(Verb::kCas, Note{kBootstrapNote})}, [](Call& resumed, const Outcome& outcome) {
        if (!outcome.failures.empty()) return kRefusal(resumed.store());
        const Token created = Unpack<Token>(outcome.results[0]).value_or(Token());
        return resumed.SendJson(
            WriteAcl(Output().Object().Text("ID", created.secret), resumed.store(), created, Detail::kFull));
      });
}

Status GetReplicationStatus(Call& call) {
  constexpr std::string_view kNever = "0001-01-01T00:00:00Z";
  Output out;
  out.Object().Bool("Enabled", false).Bool("Running", false).Text("SourceDatacenter", "").Text("ReplicationType", "");
  out.Number("ReplicatedIndex", 0).Number("ReplicatedRoleIndex", 0).Number("ReplicatedTokenIndex", 0);
  return call.SendJson(out.Text("LastSuccess", kNever).Text("LastError", kNever));
}

}  // namespace

Status CreateToken(Call& call, std::uint64_t ttl_ns, Token token) {
  RETURN_IF_ERROR(InitNewToken(call, ttl_ns, &token));
  return SaveAcl(call, std::move(token));
}

void WriteTemplateVariables(Output& out, Output::Name name, const TemplateVariables& variables) {
  if (variables.present) out.Object(name).TextIfNotEmpty("name", variables.name).End();
}

Routes AclRoutes() {
  constexpr unsigned kAcl = Route::kNeedsAcls;
  return {
      {"PUT", "/v1/acl/bootstrap", Bootstrap, kAcl | Route::kNoToken},
      {"GET", "/v1/acl/replication", GetReplicationStatus, kAcl | Route::kNoToken},
      {"GET", "/v1/acl/policies", ListAcls<Policy>, kAcl},
      {"PUT", "/v1/acl/policy", PutPolicy, kAcl},
      {"GET", "/v1/acl/policy/", GetAcl<Policy>, kAcl, "Bad request: Missing policy ID"},
      {"PUT", "/v1/acl/policy/", PutPolicy, kAcl},
      {"DELETE", "/v1/acl/policy/", DeleteAcl<Policy>, kAcl, "Bad request: Missing policy ID"},
      {"GET", "/v1/acl/policy/name/", GetAcl<Policy, true>, kAcl, "Bad request: Missing policy Name"},
      {"GET", "/v1/acl/roles", ListAcls<Role>, kAcl},
      {"PUT", "/v1/acl/role", PutRole, kAcl},
      {"GET", "/v1/acl/role/", GetAcl<Role>, kAcl, "Bad request: Missing role ID"},
      {"PUT", "/v1/acl/role/", PutRole, kAcl},
      {"DELETE", "/v1/acl/role/", DeleteAcl<Role>, kAcl, "Bad request: Missing role ID"},
      {"GET", "/v1/acl/role/name/", GetAcl<Role, true>, kAcl, "Bad request: Missing role Name"},
      {"GET", "/v1/acl/tokens", ListAcls<Token>, kAcl},
      {"PUT", "/v1/acl/token", PutToken, kAcl},
      {"GET", "/v1/acl/token/self", GetOwnToken, kAcl | Route::kNoToken},
      {"GET", "/v1/acl/token/", GetAcl<Token>, kAcl, "Bad request: Missing token ID"},
      {"PUT", "/v1/acl/token/", PutToken, kAcl},
      {"DELETE", "/v1/acl/token/", DeleteAcl<Token>, kAcl, "Bad request: Missing token ID"},
  };
}

}  // namespace quorate::frontend::consul
