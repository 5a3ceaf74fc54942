#include "frontend/consul/rights.h"

#include <algorithm>
#include <optional>

#include "coord/consul/indexes.h"
#include "frontend/consul/policy_templates.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kCacheEntriesMax = 4'096, kCacheBytesMax = 64 << 20;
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
void AddRules(std::string_view text, Syntax syntax, Rights* rights) {
  const Result<std::vector<Rule>> rules = ParseRules(text, syntax);
  for (Rule rule : rules.ok() ? *rules : ManagementRules()) {
    if (!rules.ok()) rule.level = AccessLevel::kDeny;
    rights->Add(rule);
  }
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

bool Rights::CanSee(const Check& check) const {
  return CanRead(Resource::kNode, check.node) &&
         (check.service_name.empty() || CanRead(Resource::kService, check.service_name));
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
  return token.expires_ns != 0 && token.expires_ns <= clock_.WallNs();
}

const Token* AclResolver::TokenOf(const Store& store, std::string_view secret) const {
  if (secret.empty()) secret = default_token_;
  const Token* token = store.Lookup<Token>(By::kName, secret.empty() ? kAnonymousSecret : secret).first();
  return token == nullptr || IsExpired(*token) ? nullptr : token;
}

Result<std::shared_ptr<const Rights>> AclResolver::RightsOf(const Store& store, std::string_view secret) {
  if (!options_.acl.enabled) return std::shared_ptr<const Rights>(full_rights_);
  const Token* token = TokenOf(store, secret);
  if (token == nullptr) return AclNotFound();
  const Index acl_index = IndexOf(store, TopicOf(TopicKind::kAcls));
  if (std::exchange(cache_index_, acl_index) != acl_index || cache_.size() > kCacheEntriesMax ||
      cache_bytes_ > kCacheBytesMax) {
    cache_.clear();
    cache_bytes_ = 0;
  }
  std::shared_ptr<const Rights>& cached = cache_[token->id];
  if (cached != nullptr) return cached;
  Rights rights(options_.acl.default_allow);
  std::set<std::string> granted;
  AddGrants(store, token->grants, &granted, &rights);
  for (const std::string& id : token->roles) {
    if (const Role* role = store.Find<Role>(Lower(id))) AddGrants(store, role->grants, &granted, &rights);
  }
  if (token->legacy_type != "management") AddRules(token->legacy_rules, Syntax::kLegacy, &rights);
  cache_bytes_ += rights.bytes();
  return cached = std::make_shared<const Rights>(std::move(rights));
}

void AclResolver::AddGrants(const Store& store, const Grants& grants, std::set<std::string>* granted,
                            Rights* rights) const {
  const auto in_this_datacenter = [this](const Strings& datacenters) {
    return datacenters.empty() || std::ranges::count(datacenters, options_.datacenter) != 0;
  };
  for (const std::string& id : grants.policies) {
    if (!granted->insert(Lower(id)).second) continue;
    const Policy* policy = store.Find<Policy>(Lower(id));
    if (policy != nullptr && in_this_datacenter(policy->datacenters)) AddRules(policy->rules, Syntax::kCurrent, rights);
  }
  const auto instantiate = [&](std::string_view template_name, const std::string& name, const Strings& datacenters) {
    const PolicyTemplate* base = FindPolicyTemplate(template_name);
    if (base == nullptr || !in_this_datacenter(datacenters)) return;
    for (const Rule& rule : base->Instantiate(name)) rights->Add(rule);
  };
  for (const AclIdentity& service : grants.services) instantiate(kServiceTemplate, service.name, service.datacenters);
  for (const AclIdentity& node : grants.nodes) instantiate(kNodeTemplate, node.name, node.datacenters);
  for (const TemplatedPolicy& policy : grants.templated)
    instantiate(policy.template_name, policy.variables.name, policy.datacenters);
}

}  // namespace quorate::frontend::consul
