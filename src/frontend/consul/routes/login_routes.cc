// Handlers for /v1/acl/login, which exchanges a JSON Web Token for an ACL token, and /v1/acl/logout.
//
// Anyone may call login, so the steps are ordered by cost: the shape of the request, a read barrier, the signature (on
// a background thread), the claims, and the binding rules. Only a login that passes all of them writes to the log.
#include <algorithm>

#include "base/text.h"
#include "frontend/consul/input.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/acl_routes.h"
#include "frontend/consul/routes/bindings.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kLoginBytesMax = 64 << 10, kLoginMetaBytesMax = 4 << 10;

// The state of one login between its steps.
struct PendingLogin {
  AuthMethod method;  // As it was when the signature check began.
  JwtConfig config;
  std::string description;
  std::string claims = {};
  LoginIdentity identity = {};
  std::vector<BindingRule> matching_rules = {};
};

Status IssueToken(Call& call, const PendingLogin& login) {
  // The method's keys may have been revoked while the signature was being checked.
  const AuthMethod* current = call.store().Find<AuthMethod>(KeyOf(login.method));
  if (current == nullptr || current->modify_index != login.method.modify_index)
    return Error("the auth method changed during the login: try again");
  Token token{.description = login.description,
              .local = login.method.token_locality != "global",
              .auth_method = login.method.id};
  const BindVariables variables = VariablesOf(login.config, login.identity);
  for (const BindingRule& rule : login.matching_rules) {
    const Status applied = ApplyBindingRule(rule, variables, call.store(), call.options().datacenter, &token);
    if (!applied.ok()) return Denied(applied.message());
  }
  const Grants& grants = token.grants;
  if (token.roles.empty() && grants.policies.empty() && grants.services.empty() && grants.nodes.empty() &&
      grants.templated.empty())
    return Denied();
  Result<std::string> name = TokenNameOf(login.method, variables);
  if (!name.ok()) return Denied(name.status().message());
  token.name = *std::move(name);
  return CreateToken(call, login.method.token_ttl_ns, std::move(token));
}

// Selectors may have regular expressions, so they run as a Renderer.
Status BindVerifiedClaims(Call& call, const std::shared_ptr<PendingLogin>& login) {
  const std::int64_t now_seconds = call.api.group().clock.WallNs() / static_cast<std::int64_t>(kSecond);
  ASSIGN_OR_RETURN(login->identity, IdentityOfClaims(login->config, login->claims, now_seconds));
  std::vector<const BindingRule*> rules;
  for (const BindingRule& rule : call.store().Lookup<BindingRule>(By::kAuthMethod, KeyOf(login->method)))
    rules.push_back(&rule);
  auto select = [login, rules = std::move(rules)](Output& out) {
    login->matching_rules.clear();
    for (auto rule = rules.begin(); rule != rules.end() && !out.full(); ++rule) {
      if (SelectorMatches(**rule, login->identity, out)) login->matching_rules.push_back(**rule);
    }
    return Status();
  };
  return call.Render(std::move(select), RenderQueue::kPatterns,
                     [login](Call& resumed, Output&) { return IssueToken(resumed, *login); });
}

Status Login(Call& call) {
  RETURN_IF_ERROR(call.CheckBodySize(kLoginBytesMax, nullptr));
  Input in(call.request.body);
  const std::string method_name = in["AuthMethod"].Text();
  std::string jwt(Trim(in["BearerToken"].Text()));  // A token from a file may end with a newline.
  const Pairs meta = in["Meta"].Map();
  if (in["Meta"].raw().size() > kLoginMetaBytesMax) in.root().Fail("Meta has more than 4 KiB");
  RETURN_IF_ERROR(FinishRequest(in, "Bad request: Failed to decode request body: "));
  if (std::ranges::count(jwt, '.') != 2) return Denied("the bearer token is not a JWT");
  if (call.WaitForBarrier()) return {};
  const AuthMethod* method = call.store().Find<AuthMethod>(Lower(method_name));
  SignatureVerifier* const verifier = call.api.group().signature_verifier;
  if (method == nullptr || verifier == nullptr) return AclNotFound();
  ASSIGN_OR_RETURN(JwtConfig config, JwtConfigOf(*method));
  const auto login = std::make_shared<PendingLogin>(
      PendingLogin{*method, std::move(config),
                   "token created via login" + (meta.empty() ? "" : ": " + Output().Map({}, meta).Take())});
  const auto resume = call.BindCallback([login](Call& resumed) { return BindVerifiedClaims(resumed, login); });
  verifier->Verify(login->config.keys, std::move(jwt), [login, resume](const Result<std::string>& claims) {
    if (claims.ok()) login->claims = *claims;
    resume(claims.status());
  });
  return {};
}

Status Logout(Call& call) {
  const Token* token =
      call.request.token.empty() ? nullptr : call.api.acl_resolver().TokenOf(call.store(), call.request.token);
  if (token == nullptr) return AclNotFound();
  if (token->auth_method.empty()) return Denied();
  return call.Write({Op(Verb::kDelete, Token{token->id})}, Call::RespondTrue);
}

}  // namespace

Routes LoginRoutes() {
  constexpr unsigned kOwnCredentials = Route::kNeedsAcls | Route::kNoToken;
  return {
      {"POST", "/v1/acl/login", Login, kOwnCredentials | Route::kLogin | Route::kLocal},
      {"POST", "/v1/acl/logout", Logout, kOwnCredentials},
  };
}

}  // namespace quorate::frontend::consul
