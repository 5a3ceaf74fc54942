// Handlers that list, read and preview the built-in policy templates.
#include "base/sha256.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/policy_templates.h"

namespace quorate::frontend::consul {
namespace {

Output& WriteTemplate(Output& out, const PolicyTemplate& base) {
  constexpr std::string_view kNameSchema =
      R"({"type":"object","properties":{"name":{"type":"string","minLength":1}},"required":["name"]})";
  out.Object().Text("TemplateName", base.name).Text("Schema", base.needs_name() ? kNameSchema : "");
  return out.Text("Template", FormatRules(base.rules)).Text("Description", base.description).End();
}

Result<const PolicyTemplate*> RequestedTemplate(const Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  const PolicyTemplate* base = FindPolicyTemplate(call.request.name);
  if (base == nullptr) return BadRequest("Invalid templated policy Name: " + call.request.name);
  return base;
}

Status ListTemplates(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kAcl));
  Output out;
  out.Object();
  for (const PolicyTemplate& base : PolicyTemplates()) WriteTemplate(out.Key(base.name), base);
  return call.SendJson(out);
}

Status GetTemplate(Call& call) {
  const Result<const PolicyTemplate*> base = RequestedTemplate(call);
  RETURN_IF_ERROR(base.status());
  Output out;
  return call.SendJson(WriteTemplate(out, **base));
}

// Responds with the policy that the template stands for, given the variables in the body. Nothing is stored.
Status PreviewTemplate(Call& call) {
  const Result<const PolicyTemplate*> base = RequestedTemplate(call);
  RETURN_IF_ERROR(base.status());
  Input in(call.request.BodyOrEmptyObject());
  const TemplatedPolicy policy{call.request.name, ParseTemplateVariables(in.root())};
  RETURN_IF_ERROR(FinishRequest(in, "Failed to decode request body: "));
  if (const Status valid = ValidateTemplatedPolicy(policy); !valid.ok()) return BadRequest(valid.message());
  const std::string rules = FormatRules((*base)->Instantiate(policy.variables.name));
  const std::string hash = Sha256::Of(rules), id = UuidOf(hash);
  Output out;
  out.Object().Text("ID", id).Text("Name", "synthetic-policy-" + id);
  out.Text("Description", "synthetic policy generated from templated policy: " + policy.template_name);
  return call.SendJson(out.Text("Rules", rules).Base64("Hash", hash).Indexes(Policy()));
}

}  // namespace

Routes TemplatedPolicyRoutes() {
  constexpr unsigned kAcl = Route::kNeedsAcls;
  static constexpr char kMissing[] = "Missing templated policy Name";
  return {
      {"GET", "/v1/acl/templated-policies", ListTemplates, kAcl},
      {"GET", "/v1/acl/templated-policy/name/", GetTemplate, kAcl, kMissing},
      {"POST", "/v1/acl/templated-policy/preview/", PreviewTemplate, kAcl, kMissing},
  };
}

}  // namespace quorate::frontend::consul
