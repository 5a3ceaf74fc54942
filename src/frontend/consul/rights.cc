#include "frontend/consul/rights.h"

#include <algorithm>
#include <optional>

#include "coord/consul/indexes.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kCacheEntriesMax = 4'096, kCacheBytesMax = 64 << 20;
constexpr std::size_t kRuleOverheadBytes = 96;

// The greatest name that is not above is the answer, or shows how much shorter the answer is.
std::optional<Level> LongestPrefix(const std::map<std::string, Level, std::less<>>& levels, std::string_view name) {
  for (auto at = levels.upper_bound(name); at != levels.begin(); at = levels.upper_bound(name)) {
    --at;
    if (name.starts_with(at->first)) return at->second;
    name = {name.begin(), std::ranges::mismatch(name, at->first).in1};
  }
  return std::nullopt;
}

// Rules that cannot be read have come by an import. What they might deny is denied.
void AddRules(std::string_view text, Syntax syntax, Rights* rights) {
  const Result<std::vector<Rule>> rules = ParseRules(text, syntax);
  for (Rule rule : rules.ok() ? *rules : ManagementRules()) {
    if (!rules.ok()) rule.level = Level::kDeny;
    rights->Add(rule);
  }
}

}  // namespace

Status Denied(const std::string& why) {
  return {StatusCode::kPermissionDenied, why.empty() ? "Permission denied" : "Permission denied: " + why};
}

Status AclNotFound() {
  return {StatusCode::kPermissionDenied, "ACL not found"};
}

void Rights::Add(const Rule& rule) {
  Rules& rules = rules_[rule.resource];
  Levels& levels = rule.prefix && rule.resource < Resource::kAcl ? rules.prefixes : rules.exact;
  const auto [at, is_new] = levels.try_emplace(rule.name, rule.level);
  at->second = std::max(at->second, rule.level);
  if (is_new) bytes_ += rule.name.size() + kRuleOverheadBytes;
}

bool Rights::May(Level level, Resource resource, std::string_view name) const {
  if (const auto rules = rules_.find(resource); rules != rules_.end()) {
    const auto exact = rules->second.exact.find(name);
    const std::optional<Level> has =
        exact != rules->second.exact.end() ? exact->second : LongestPrefix(rules->second.prefixes, name);
    if (has) return *has != Level::kDeny && *has >= level;
  }
  return allow_ && resource != Resource::kAcl;
}

bool Rights::ReadsAny(Resource resource, std::string_view prefix) const {
  const auto rules = rules_.find(resource);
  if (rules == rules_.end()) return allow_;
  for (const Levels* levels : {&rules->second.exact, &rules->second.prefixes}) {
    for (auto at = levels->lower_bound(prefix); at != levels->end() && at->first.starts_with(prefix); ++at) {
      if (at->second != Level::kDeny) return true;
    }
  }
  const std::optional<Level> above = LongestPrefix(rules->second.prefixes, prefix);
  return above ? *above != Level::kDeny : allow_;
}

bool Rights::WritesTree(std::string_view prefix) const {
  const auto rules = rules_.find(Resource::kKey);
  if (rules == rules_.end()) return allow_;
  for (const Levels* levels : {&rules->second.exact, &rules->second.prefixes}) {
    for (auto at = levels->lower_bound(prefix); at != levels->end() && at->first.starts_with(prefix); ++at) {
      if (at->second != Level::kWrite) return false;
    }
  }
  const std::optional<Level> above = LongestPrefix(rules->second.prefixes, prefix);
  return above ? *above == Level::kWrite : allow_;
}

bool Rights::Sees(const Instance& instance) const {
  return Reads(Resource::kNode, instance.node->name) && Reads(Resource::kService, instance.service->name);
}

bool Rights::Sees(const Check& check) const {
  return Reads(Resource::kNode, check.node) &&
         (check.service_name.empty() || Reads(Resource::kService, check.service_name));
}

bool Rights::SeesAlone(const Check& check) const {
  return check.service_name.empty() ? Reads(Resource::kNode, check.node)
                                    : Reads(Resource::kService, check.service_name);
}

bool Rights::Changes(const Store& store, const Node& node) const {
  const auto may = [this](const Node* one) { return one == nullptr || Writes(Resource::kNode, one->name); };
  return may(&node) && may(store.Find<Node>(KeyOf(node))) && may(store.Linked<Node>(By::kName, Lower(node.id)).first());
}

bool Rights::Changes(const Store& store, const Service& service) const {
  const auto may = [this](const Service* one) { return one == nullptr || Writes(Resource::kService, one->name); };
  return may(&service) && may(store.Find<Service>(KeyOf(service)));
}

bool Rights::Changes(const Store& store, const Check& check) const {
  const auto may = [&](const Check* one) {
    if (one == nullptr) return true;
    if (one->service_id.empty()) return Changes(store, Node{one->node});
    const Service* service = store.Find<Service>(OnNode(one->node, one->service_id));
    return Writes(Resource::kService, service == nullptr ? one->service_name : service->name);
  };
  return may(&check) && may(store.Find<Check>(KeyOf(check)));
}

Authority::Authority(const Options& options, const env::Clock& clock)
    : options_(options),
      clock_(clock),
      default_token_(options.acl.default_token),
      all_(std::make_shared<Rights>(true)) {
  all_->Add({Resource::kAcl, "", false, Level::kWrite});
}

bool Authority::IsExpired(const Token& token) const {
  return token.expires_ns != 0 && token.expires_ns <= clock_.WallNs();
}

const Token* Authority::TokenOf(const Store& store, std::string_view secret) const {
  if (secret.empty()) secret = default_token_;
  const Token* token = store.Linked<Token>(By::kName, secret.empty() ? kAnonymousSecret : secret).first();
  return token == nullptr || IsExpired(*token) ? nullptr : token;
}

Result<std::shared_ptr<const Rights>> Authority::RightsOf(const Store& store, std::string_view secret) {
  if (!options_.acl.enabled) return std::shared_ptr<const Rights>(all_);
  const Token* token = TokenOf(store, secret);
  if (token == nullptr) return AclNotFound();
  const Index now = IndexOf(store, TopicOf(About::kAcls));
  if (std::exchange(known_at_, now) != now || known_.size() > kCacheEntriesMax || known_bytes_ > kCacheBytesMax) {
    known_.clear();
    known_bytes_ = 0;
  }
  std::shared_ptr<const Rights>& known = known_[token->id];
  if (known != nullptr) return known;
  Rights rights(options_.acl.allow);
  std::set<std::string> granted;
  Grant(store, token->grants, &granted, &rights);
  for (const std::string& id : token->roles) {
    if (const Role* role = store.Find<Role>(Lower(id))) Grant(store, role->grants, &granted, &rights);
  }
  if (token->legacy_type != "management") AddRules(token->legacy_rules, Syntax::kLegacy, &rights);
  known_bytes_ += rights.bytes();
  return known = std::make_shared<const Rights>(std::move(rights));
}

void Authority::Grant(const Store& store, const Grants& grants, std::set<std::string>* granted, Rights* rights) const {
  const auto here = [this](const Texts& datacenters) {
    return datacenters.empty() || std::ranges::count(datacenters, options_.datacenter) != 0;
  };
  for (const std::string& id : grants.policies) {
    if (!granted->insert(Lower(id)).second) continue;
    const Policy* policy = store.Find<Policy>(Lower(id));
    if (policy != nullptr && here(policy->datacenters)) AddRules(policy->rules, Syntax::kCurrent, rights);
  }
  for (const Persona& service : grants.services) {
    if (!here(service.datacenters)) continue;
    rights->Add({Resource::kService, service.name, false, Level::kWrite});
    rights->Add({Resource::kService, "", true, Level::kRead});
    rights->Add({Resource::kNode, "", true, Level::kRead});
  }
  for (const Persona& node : grants.nodes) {
    if (!here(node.datacenters)) continue;
    rights->Add({Resource::kNode, node.name, false, Level::kWrite});
    rights->Add({Resource::kService, "", true, Level::kRead});
  }
}

}  // namespace quorate::frontend::consul
