// Handlers for the /v1/acl API from before Consul 1.4, which many clients still use. A legacy token is identified by
// its secret and contains its own rules.
#include "frontend/consul/call.h"
#include "frontend/consul/input.h"
#include "frontend/consul/parse.h"

namespace quorate::frontend::consul {
namespace {

void WriteLegacyToken(Output& out, const Token& token) {
  if (token.legacy_type.empty()) return;
  out.Object().Text("ID", token.secret).Text("Name", token.description).Text("Type", token.legacy_type);
  out.Text("Rules", token.legacy_rules).Indexes(token).End();
}

Status SaveLegacy(Call& call, Token token) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  if (token.legacy_type.empty()) token.legacy_type = "client";
  if (token.legacy_type != "client" && token.legacy_type != "management") return Error("Invalid ACL Type");
  if (token.legacy_type == "management") token.grants.policies = {kManagementPolicy};
  const Status compiled = ParseRules(token.legacy_rules, Syntax::kLegacy).status();
  if (!compiled.ok()) return Error("ACL rule compilation failed: " + compiled.message());
  if (token.secret.empty()) token.secret = NewUuid(call.api.group().random);
  const Token* old = call.store().Lookup<Token>(By::kName, token.secret).first();
  if (old != nullptr && old->legacy_type.empty() && old->id != kAnonymousToken)
    return Error("Cannot use legacy endpoint to modify a non-legacy token");
  token.id = old == nullptr ? NewUuid(call.api.group().random) : old->id;
  token.created_ns = old == nullptr ? call.api.group().clock.WallNs() : old->created_ns;
  return call.Write({Op(Verb::kSet, token)}, Call::RespondWithId(token.secret));
}

Status PutLegacy(Call& call, bool is_update) {
  Input in(call.request.BodyOrEmptyObject());
  Token token{.secret = in["ID"].Text(),
              .description = in["Name"].Text(),
              .legacy_type = in["Type"].Text(),
              .legacy_rules = in["Rules"].Text()};
  RETURN_IF_ERROR(FinishRequest(in));
  if (is_update && token.secret.empty()) return BadRequest("ACL ID must be set");
  return SaveLegacy(call, std::move(token));
}

Status CloneLegacy(Call& call) {
  const Token* old = call.api.acl_resolver().TokenOf(call.store(), call.request.name);
  if (old == nullptr || old->legacy_type.empty()) return Denied();
  return SaveLegacy(
      call, {.description = old->description, .legacy_type = old->legacy_type, .legacy_rules = old->legacy_rules});
}

Status DestroyLegacy(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  if (call.request.name == kAnonymousSecret) return Denied("Cannot delete anonymous token");
  const Token* token = call.api.acl_resolver().TokenOf(call.store(), call.request.name);
  return token == nullptr ? call.SendJson("true")
                          : call.Write({Op(Verb::kDelete, Token{token->id})}, Call::RespondTrue);
}

Status ListLegacy(Call& call) {
  const std::string& secret = call.request.name;
  if (secret.empty()) RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  if (call.BlockIfUnchanged(TopicKind::kAcls)) return {};
  std::vector<const Token*> tokens;
  for (const Token& token : secret.empty() ? call.store().All<Token>() : call.store().Lookup<Token>(By::kName, secret))
    tokens.push_back(&token);
  return call.RenderArray(std::move(tokens), [](Output& out, const Token* token) { WriteLegacyToken(out, *token); });
}

Status TranslateRules(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  const Token* token = call.store().Find<Token>(Lower(call.request.name));
  if (token == nullptr && !call.request.name.empty()) return AclNotFound();
  if (token != nullptr && token->legacy_rules.empty()) return Error("The specified token does not have any rules set");
  const auto rules = ParseRules(token == nullptr ? call.request.body : token->legacy_rules, Syntax::kLegacy);
  return rules.ok() ? call.Send(200, "text/plain; charset=utf-8", FormatRules(*rules))
                    : BadRequest("Bad request: " + rules.status().message());
}

}  // namespace

Routes LegacyAclRoutes() {
  constexpr unsigned kAcl = Route::kNeedsAcls;
  return {
      {"PUT", "/v1/acl/create", [](Call& call) { return PutLegacy(call, false); }, kAcl},
      {"PUT", "/v1/acl/update", [](Call& call) { return PutLegacy(call, true); }, kAcl},
      {"PUT", "/v1/acl/clone/", CloneLegacy, kAcl, "Missing ACL"},
      {"PUT", "/v1/acl/destroy/", DestroyLegacy, kAcl, "Missing ACL"},
      {"GET", "/v1/acl/info/", ListLegacy, kAcl | Route::kNoToken, "Missing ACL"},
      {"GET", "/v1/acl/list", ListLegacy, kAcl},
      {"POST", "/v1/acl/rules/translate", TranslateRules, kAcl},
      {"GET", "/v1/acl/rules/translate/", TranslateRules, kAcl, "Bad request: Missing token ID"},
  };
}

}  // namespace quorate::frontend::consul
