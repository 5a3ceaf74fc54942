#include "frontend/consul/rights.h"

#include <algorithm>
#include <optional>
#include <set>

#include "coord/consul/credential_token.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/policy_templates.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kCacheBytesMax = 64 << 20;
constexpr std::size_t kRuleOverheadBytes = 96;

// Returns the level of the longest rule name that is a prefix of `name`. The greatest rule name that is not above
// `name` is either that prefix, or shares with `name` a common prefix that bounds the search.
std::optional<AccessLevel> LongestPrefix(const std::map<std::string, AccessLevel, std::less<>>& levels,
                                         std::string_view name) {
  for (auto it = levels.upper_bound(name); it != levels.begin(); it = levels.upper_bound(name)) {
    --it;
    if (name.starts_with(it->first)) return it->second;
    name = {name.begin(), std::ranges::mismatch(name, it->first).in1};
  }
  return std::nullopt;
}

// Only an import or a newer member can store rules that do not parse. Such rules might have denied anything, so they
// are replaced by a deny rule for the empty prefix of every resource.
std::vector<Rule> ParseStoredRules(std::string_view text, Syntax syntax) {
  if (Result<std::vector<Rule>> rules = ParseRules(text, syntax); rules.ok()) return *std::move(rules);
  std::vector<Rule> denials = ManagementRules();
  for (Rule& rule : denials) rule.level = AccessLevel::kDeny;
  return denials;
}

}  // namespace

Status Denied(const std::string& reason) {
  return {StatusCode::kPermissionDenied, reason.empty() ? "Permission denied" : "Permission denied: " + reason};
}

Status AclNotFound() {
  return {StatusCode::kPermissionDenied, "ACL not found"};
}

void Rights::Add(const Rule& rule) {
  Rules& rules = rules_[rule.resource];
  Levels& levels = rule.prefix && rule.resource < Resource::kAcl ? rules.prefixes : rules.exact;
  const auto [it, is_new] = levels.try_emplace(rule.name, rule.level);
  it->second = std::max(it->second, rule.level);
  rules.has_deny = rules.has_deny || rule.level == AccessLevel::kDeny;
  if (is_new) bytes_ += rule.name.size() + kRuleOverheadBytes;
}

bool Rights::Allows(AccessLevel level, Resource resource, std::string_view name) const {
  if (const auto rules = rules_.find(resource); rules != rules_.end()) {
    const auto exact = rules->second.exact.find(name);
    const std::optional<AccessLevel> rule_level =
        exact != rules->second.exact.end() ? exact->second : LongestPrefix(rules->second.prefixes, name);
    if (rule_level) return *rule_level != AccessLevel::kDeny && *rule_level >= level;
  }
  return default_allow_ && resource != Resource::kAcl;
}

std::vector<Rule> Rights::RulesFor(Resource resource) const {
  std::vector<Rule> list;
  const auto rules = rules_.find(resource);
  if (rules == rules_.end()) return list;
  for (const auto& [name, level] : rules->second.exact) list.push_back({resource, name, false, level});
  for (const auto& [name, level] : rules->second.prefixes) list.push_back({resource, name, true, level});
  return list;
}

bool Rights::CanReadAny(Resource resource, std::string_view prefix) const {
  const auto rules = rules_.find(resource);
  if (rules == rules_.end()) return default_allow_;
  for (const Levels* levels : {&rules->second.exact, &rules->second.prefixes}) {
    for (auto it = levels->lower_bound(prefix); it != levels->end() && it->first.starts_with(prefix); ++it) {
      if (it->second != AccessLevel::kDeny) return true;
    }
  }
  const std::optional<AccessLevel> inherited = LongestPrefix(rules->second.prefixes, prefix);
  return inherited ? *inherited != AccessLevel::kDeny : default_allow_;
}

bool Rights::CanReadAll(Resource resource) const {
  const auto rules = rules_.find(resource);
  if (rules == rules_.end()) return default_allow_;
  return !rules->second.has_deny && (default_allow_ || rules->second.prefixes.contains(""));
}

bool Rights::CanWriteTree(std::string_view prefix) const {
  const auto rules = rules_.find(Resource::kKey);
  if (rules == rules_.end()) return default_allow_;
  for (const Levels* levels : {&rules->second.exact, &rules->second.prefixes}) {
    for (auto it = levels->lower_bound(prefix); it != levels->end() && it->first.starts_with(prefix); ++it) {
      if (it->second != AccessLevel::kWrite) return false;
    }
  }
  const std::optional<AccessLevel> inherited = LongestPrefix(rules->second.prefixes, prefix);
  return inherited ? *inherited == AccessLevel::kWrite : default_allow_;
}

bool Rights::CanSee(const Instance& instance) const {
  return CanRead(Resource::kNode, instance.node->name) && CanRead(Resource::kService, instance.service->name);
}

bool Rights::CanSeeIgnoringNode(const Check& check) const {
  return check.service_name.empty() ? CanRead(Resource::kNode, check.node)
                                    : CanRead(Resource::kService, check.service_name);
}

bool Rights::CanChange(const Store& store, const Node& node) const {
  const auto allowed = [this](const Node* record) {
    return record == nullptr || CanWrite(Resource::kNode, record->name);
  };
  return allowed(&node) && allowed(store.Find<Node>(KeyOf(node))) &&
         allowed(store.Lookup<Node>(By::kName, Lower(node.id)).first());
}

bool Rights::CanChange(const Store& store, const Service& service) const {
  const auto allowed = [this](const Service* record) {
    return record == nullptr || CanWrite(Resource::kService, record->name);
  };
  return allowed(&service) && allowed(store.Find<Service>(KeyOf(service)));
}

bool Rights::CanChange(const Store& store, const Check& check) const {
  const auto allowed = [&](const Check* record) {
    if (record == nullptr) return true;
    if (record->service_id.empty()) return CanChange(store, Node{record->node});
    const Service* service = store.Find<Service>(NodeScopedKey(record->node, record->service_id));
    return CanWrite(Resource::kService, service == nullptr ? record->service_name : service->name);
  };
  return allowed(&check) && allowed(store.Find<Check>(KeyOf(check)));
}

AclResolver::AclResolver(const Options& options, const env::Clock& clock)
    : options_(options),
      clock_(clock),
      default_token_(options.acl.default_token),
      full_rights_(std::make_shared<Rights>(true)) {
  full_rights_->Add({Resource::kAcl, "", false, AccessLevel::kWrite});
}

bool AclResolver::IsExpired(const Token& token) const {
  const std::optional<std::string> credential = CredentialOfToken(token.id);
  if (credential && !(options_.acl.is_listed && options_.acl.is_listed(*credential))) return true;
  return token.expires_ns != 0 && token.expires_ns <= clock_.WallNs();
}

const Token* AclResolver::TokenOf(const Store& store, std::string_view secret) const {
  if (secret.empty()) secret = default_token_;
  const Token* token = store.Lookup<Token>(By::kName, secret.empty() ? kAnonymousSecret : secret).first();
  return token == nullptr || IsExpired(*token) ? nullptr : token;
}

// Everything that the rights of a token are merged from.
struct AclResolver::Sources {
  std::set<std::string> policy_ids;
  std::map<std::size_t, const std::vector<Rule>*> texts;              // By ParsedRules::number.
  std::set<std::pair<std::string_view, std::string_view>> templates;  // The name of a template, and its variable.

  std::string Key() const {
    Writer key;
    key.PutVarint(texts.size());
    for (const auto& [number, rules] : texts) key.PutVarint(number);
    for (const auto& [template_name, variable] : templates) {
      key.PutBytes(template_name);
      key.PutBytes(variable);
    }
    return std::move(key).Take();
  }
};

Result<std::shared_ptr<const Rights>> AclResolver::RightsOf(const Store& store, std::string_view secret) {
  if (!options_.acl.enabled) return std::shared_ptr<const Rights>(full_rights_);
  const Token* token = TokenOf(store, secret);
  if (token == nullptr) return AclNotFound();
  const Index acl_index = IndexOf(store, TopicOf(TopicKind::kAcls));
  if (std::exchange(acl_index_, acl_index) != acl_index) rights_by_accessor_.clear();
  if (const auto cached = rights_by_accessor_.find(token->id); cached != rights_by_accessor_.end())
    return cached->second;

  ClearCachesIfLarge(store);
  Sources sources;
  AddGrants(store, token->grants, &sources);
  for (const std::string& id : token->roles) {
    if (const Role* role = store.Find<Role>(Lower(id))) AddGrants(store, role->grants, &sources);
  }
  if (token->legacy_type != "management" && !token->legacy_rules.empty()) {
    const ParsedRules& parsed = Parse(token->legacy_rules, Syntax::kLegacy);
    sources.texts.emplace(parsed.number, &parsed.rules);
  }
  std::shared_ptr<const Rights> rights = Merge(sources);
  rights_by_accessor_.emplace(token->id, rights);
  return rights;
}

// Nothing removes the entries of deleted or changed records, so the caches are cleared once most entries are unused.
void AclResolver::ClearCachesIfLarge(const Store& store) {
  constexpr std::size_t kSpareEntries = 256;
  const std::size_t entries = policies_by_text_.size() + legacy_rules_by_text_.size() + rights_by_sources_.size();
  const std::size_t entries_in_use_max = store.count<Policy>() + 2 * store.count<Token>();
  if (cache_bytes_ <= kCacheBytesMax && entries <= 2 * entries_in_use_max + kSpareEntries) return;

  policies_by_text_.clear();
  legacy_rules_by_text_.clear();
  rights_by_sources_.clear();
  rights_by_accessor_.clear();
  cache_bytes_ = 0;
}

const AclResolver::ParsedRules& AclResolver::Parse(const std::string& text, Syntax syntax) {
  const auto [cached, is_new] =
      (syntax == Syntax::kLegacy ? legacy_rules_by_text_ : policies_by_text_).try_emplace(text);
  if (is_new) {
    cached->second = {policies_by_text_.size() + legacy_rules_by_text_.size(), ParseStoredRules(text, syntax)};
    cache_bytes_ += 2 * text.size() + cached->second.rules.size() * sizeof(Rule);
  }
  return cached->second;
}

void AclResolver::AddGrants(const Store& store, const Grants& grants, Sources* sources) {
  const auto in_this_datacenter = [this](const Strings& datacenters) {
    return datacenters.empty() || std::ranges::count(datacenters, options_.datacenter) != 0;
  };
  for (const std::string& id : grants.policies) {
    if (!sources->policy_ids.insert(Lower(id)).second) continue;
    const Policy* policy = store.Find<Policy>(Lower(id));
    if (policy == nullptr || !in_this_datacenter(policy->datacenters)) continue;
    const ParsedRules& parsed = Parse(policy->rules, Syntax::kCurrent);
    sources->texts.emplace(parsed.number, &parsed.rules);
  }

  const auto add_template = [&](std::string_view template_name, std::string_view name, const Strings& datacenters) {
    if (in_this_datacenter(datacenters)) sources->templates.emplace(template_name, name);
  };
  for (const AclIdentity& service : grants.services) add_template(kServiceTemplate, service.name, service.datacenters);
  for (const AclIdentity& node : grants.nodes) add_template(kNodeTemplate, node.name, node.datacenters);
  for (const TemplatedPolicy& policy : grants.templated)
    add_template(policy.template_name, policy.variables.name, policy.datacenters);
}

std::shared_ptr<const Rights> AclResolver::Merge(const Sources& sources) {
  const auto [cached, is_new] = rights_by_sources_.try_emplace(sources.Key());
  if (!is_new) return cached->second;

  Rights rights(options_.acl.default_allow);
  for (const auto& [number, rules] : sources.texts) {
    for (const Rule& rule : *rules) rights.Add(rule);
  }
  for (const auto& [template_name, variable] : sources.templates) {
    const PolicyTemplate* base = FindPolicyTemplate(template_name);
    if (base == nullptr) continue;
    for (const Rule& rule : base->Instantiate(std::string(variable))) rights.Add(rule);
  }
  cache_bytes_ += cached->first.size() + rights.bytes();
  cached->second = std::make_shared<const Rights>(std::move(rights));
  return cached->second;
}

}  // namespace quorate::frontend::consul
