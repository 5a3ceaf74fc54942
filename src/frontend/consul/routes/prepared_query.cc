#include "frontend/consul/routes/prepared_query.h"

#include <algorithm>
#include <set>

#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {

Result<const PreparedQuery*> FindQuery(const Store& store, std::string_view name) {
  const std::string lower = Lower(name);
  if (const PreparedQuery* query = store.Find<PreparedQuery>(lower)) {
    if (query->template_type.empty()) return query;
    return Error("prepared query templates can only be resolved up by name, not by ID");
  }
  for (std::size_t cut = 0; cut <= lower.size() && lower.size() <= kNameBytesMax; ++cut) {
    const std::string_view prefix(lower.data(), lower.size() - cut);
    for (const PreparedQuery& query : store.Lookup<PreparedQuery>(By::kName, prefix)) {
      if (cut == 0 || !query.template_type.empty()) return &query;
    }
  }
  return Status::NotFound("Query not found");
}

Result<PreparedQuery> ResolveQuery(const Store& store, std::string_view name) {
  const Result<const PreparedQuery*> query = FindQuery(store, name);
  if (!query.ok()) return query.status();
  return FillTemplate(**query, name);
}

std::vector<Instance> RunQuery(const Store& store, const PreparedQuery& query) {
  const std::set<std::string_view> ignored(query.ignored_checks.begin(), query.ignored_checks.end());
  CheckMatcher failing([&](const Check* check) {
    return (query.only_passing ? check->status != kPassing : check->status == kCritical) &&
           !ignored.contains(check->id);
  });
  TagMatcher tags;
  for (const std::string_view tag : query.tags) tag.starts_with('!') ? tags.Forbid(tag.substr(1)) : tags.Require(tag);
  const Node* node = nullptr;
  bool node_matches = false;
  std::vector<Instance> instances = InstancesOf(store, query.service);
  std::erase_if(instances, [&](const Instance& instance) {
    if (std::exchange(node, instance.node) != instance.node) node_matches = ContainsAll(node->meta, query.node_meta);
    return !node_matches || failing.Matches(instance) || !tags.Matches(*instance.service) ||
           !ContainsAll(instance.service->meta, query.service_meta);
  });
  return instances;
}

}  // namespace quorate::frontend::consul
