// Handlers for /v1/acl/auth-method and /v1/acl/binding-rule, which define who may log in and with which rights.
#include "base/quantities.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/acl_routes.h"
#include "frontend/consul/routes/bindings.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kMethodNameBytesMax = 128;
// A login parses the configuration before its signature is checked.
constexpr std::size_t kMethodConfigBytesMax = 64 << 10;

Output& WriteMethodSummary(Output& out, const AuthMethod& method) {
  out.Object().Text("Name", method.id).Text("Type", method.type).TextIfNotEmpty("DisplayName", method.display_name);
  out.TextIfNotEmpty("Description", method.description).TextIfNotEmpty("TokenLocality", method.token_locality);
  if (method.token_ttl_ns != 0) out.Text("MaxTokenTTL", FormatGoDuration(method.token_ttl_ns));
  return out.TextIfNotEmpty("TokenNameFormat", method.token_name_format).Indexes(method);
}

Output& WriteLoginRecord(Output& out, const AuthMethod& method) {
  return WriteMethodSummary(out, method).Raw("Config", method.config).End();
}

Output& WriteLoginRecord(Output& out, const BindingRule& rule) {
  out.Object().Text("ID", rule.id).Text("Description", rule.description).Text("AuthMethod", rule.auth_method);
  out.Text("Selector", rule.selector).Text("BindType", rule.bind_type).Text("BindName", rule.bind_name);
  WriteTemplateVariables(out, "BindVars", rule.bind_variables);
  return out.Indexes(rule).End();
}

template <class Record>
Status GetLoginRecord(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  if (call.BlockIfUnchanged(TopicKind::kAcls)) return {};
  const Record* record = call.store().Find<Record>(Lower(call.request.name));
  Output out;
  return record == nullptr ? call.Send(404) : call.SendJson(WriteLoginRecord(out, *record));
}

// The compare-and-set keeps an update from recreating a record that was deleted concurrently.
template <class Record>
Status SaveLoginRecord(Call& call, const Record& record) {
  return call.Write({Op(Verb::kCas, record)}, [](Call& resumed, const Outcome& outcome) {
    Output out;
    return resumed.SendJson(WriteLoginRecord(out, Unpack<Record>(outcome.results[0]).value_or(Record())));
  });
}

template <class Record>
Status DeleteLoginRecord(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  return call.Write({Op(Verb::kDelete, Record{call.request.name})}, Call::RespondTrue);
}

Status ListAuthMethods(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  if (call.BlockIfUnchanged(TopicKind::kAcls)) return {};
  std::vector<const AuthMethod*> methods;
  for (const AuthMethod& method : call.store().All<AuthMethod>()) methods.push_back(&method);
  return call.RenderArray(std::move(methods),
                          [](Output& out, const AuthMethod* method) { WriteMethodSummary(out, *method).End(); });
}

// Takes the name and type of an update from the stored method, and sets the index that the write must find.
Status IdentifyAuthMethod(const Call& call, AuthMethod* method) {
  const std::string& name = call.request.name;
  if (!name.empty() && !method->id.empty() && method->id != name)
    return BadRequest("Bad request: AuthMethod Name in URL and payload do not match");
  if (!name.empty()) method->id = name;
  if (method->id.empty()) return Error("Invalid Auth Method: no Name is set");
  if (!IsPlainName(method->id) || method->id.size() > kMethodNameBytesMax)
    return Error("Invalid Auth Method: invalid Name. Only alphanumeric characters, '-' and '_' are allowed");
  const AuthMethod* old = call.store().Find<AuthMethod>(KeyOf(*method));
  method->modify_index = old == nullptr ? 0 : old->modify_index;
  if (old == nullptr) return {};
  method->id = old->id;
  if (method->type.empty()) method->type = old->type;
  return method->type == old->type ? Status() : Error("the Type field of an Auth Method is immutable");
}

Result<JwtConfig> ValidateAuthMethod(const AuthMethod& method) {
  if (const std::uint64_t ttl_ns = method.token_ttl_ns;
      ttl_ns != 0 && (ttl_ns < kTokenTtlMinNs || ttl_ns > kTokenTtlMaxNs)) {
    return Error("MaxTokenTTL " + FormatGoDuration(ttl_ns) + " cannot be " +
                 (ttl_ns < kTokenTtlMinNs ? "less than " + FormatGoDuration(kTokenTtlMinNs)
                                          : "more than " + FormatGoDuration(kTokenTtlMaxNs)));
  }
  if (!method.token_locality.empty() && method.token_locality != "local" && method.token_locality != "global")
    return Error("Invalid Auth Method: TokenLocality should be one of 'local' or 'global'");
  if (method.config.size() > kMethodConfigBytesMax) return Error("Invalid Auth Method: Config has more than 64 KiB");
  Result<JwtConfig> config = JwtConfigOf(method);
  RETURN_IF_ERROR(config.status());
  // A misspelled restriction, such as that on the issuer, would otherwise admit more than was intended.
  Input in(method.config);
  ReadJwtConfig(in.root());
  if (const Strings unknown = in.root().UnreadFields(); !unknown.empty())
    return Error("Invalid Auth Method: error decoding config: unknown field " + Quote(unknown[0]));
  RETURN_IF_ERROR(TokenNameOf(method, VariablesOf(*config, {})).status());
  return config;
}

// As in Consul, the keys must be available when the method is written. Nomad's setup relies on that.
Status PutAuthMethod(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  Input in(call.request.body);
  AuthMethod method = ParseAuthMethod(in.root());
  if (!in["NamespaceRules"].Items().empty()) in.root().Fail("quorate has only the default Namespace");
  if (in["MaxTokenTTL"].raw().find('-') < 2) in.root().Fail("MaxTokenTTL cannot be negative");
  RETURN_IF_ERROR(FinishRequest(in, "Bad request: AuthMethod decoding failed: "));
  RETURN_IF_ERROR(IdentifyAuthMethod(call, &method));
  ASSIGN_OR_RETURN(const JwtConfig config, ValidateAuthMethod(method));
  SignatureVerifier* const verifier = call.api.group().signature_verifier;
  if (verifier == nullptr) return SaveLoginRecord(call, method);
  const auto save = call.BindCallback([method](Call& resumed) { return SaveLoginRecord(resumed, method); });
  verifier->LoadKeys(config.keys, [save](const Status& loaded) {
    save(loaded.ok() ? loaded : Error("Invalid Auth Method: " + loaded.message()));
  });
  return {};
}

Status ListBindingRules(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  if (call.BlockIfUnchanged(TopicKind::kAcls)) return {};
  const std::string method = Lower(call.request["authmethod"]);
  std::vector<const BindingRule*> rules;
  for (const BindingRule& rule :
       method.empty() ? call.store().All<BindingRule>() : call.store().Lookup<BindingRule>(By::kAuthMethod, method))
    rules.push_back(&rule);
  return call.RenderArray(std::move(rules), [](Output& out, const BindingRule* rule) { WriteLoginRecord(out, *rule); });
}

// Sets the id, and the index that the write must find. An update takes its auth method from the stored rule.
Status IdentifyBindingRule(const Call& call, BindingRule* rule) {
  const std::string& id = call.request.name;
  if (!rule->id.empty() && rule->id != id)
    return BadRequest("Bad request: BindingRule ID in URL and payload do not match");
  const BindingRule* old = call.store().Find<BindingRule>(Lower(id));
  if (old == nullptr && !id.empty()) return Error("cannot find binding rule " + id);
  rule->id = old == nullptr ? NewUuid(call.api.group().random) : old->id;
  rule->modify_index = old == nullptr ? 0 : old->modify_index;
  if (old != nullptr && rule->auth_method.empty()) rule->auth_method = old->auth_method;
  if (old != nullptr && rule->auth_method != old->auth_method)
    return Error("the AuthMethod field of an Binding Rule is immutable");
  return rule->auth_method.empty() ? Error("Invalid Binding Rule: no AuthMethod is set") : Status();
}

Status PutBindingRule(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  Input in(call.request.body);
  BindingRule rule = ParseBindingRule(in.root());
  RETURN_IF_ERROR(FinishRequest(in, "Bad request: BindingRule decoding failed: "));
  RETURN_IF_ERROR(IdentifyBindingRule(call, &rule));
  const AuthMethod* method = call.store().Find<AuthMethod>(Lower(rule.auth_method));
  if (method == nullptr) return Error("cannot find auth method with name " + Quote(rule.auth_method));
  const Result<JwtConfig> config = JwtConfigOf(*method);
  RETURN_IF_ERROR(config.ok() ? ValidateBindingRule(rule, *config) : config.status());
  return SaveLoginRecord(call, rule);
}

}  // namespace

Routes AuthMethodRoutes() {
  constexpr unsigned kAcl = Route::kNeedsAcls;
  static constexpr char kNoName[] = "Bad request: Missing auth method name",
                        kNoId[] = "Bad request: Missing binding rule ID";
  return {
      {"GET", "/v1/acl/auth-methods", ListAuthMethods, kAcl},
      {"PUT", "/v1/acl/auth-method", PutAuthMethod, kAcl},
      {"GET", "/v1/acl/auth-method/", GetLoginRecord<AuthMethod>, kAcl, kNoName},
      {"PUT", "/v1/acl/auth-method/", PutAuthMethod, kAcl},
      {"DELETE", "/v1/acl/auth-method/", DeleteLoginRecord<AuthMethod>, kAcl, kNoName},
      {"GET", "/v1/acl/binding-rules", ListBindingRules, kAcl},
      {"PUT", "/v1/acl/binding-rule", PutBindingRule, kAcl},
      {"GET", "/v1/acl/binding-rule/", GetLoginRecord<BindingRule>, kAcl, kNoId},
      {"PUT", "/v1/acl/binding-rule/", PutBindingRule, kAcl},
      {"DELETE", "/v1/acl/binding-rule/", DeleteLoginRecord<BindingRule>, kAcl, kNoId},
  };
}

}  // namespace quorate::frontend::consul
