#include "coord/consul/instances.h"

namespace quorate::coord::consul {
namespace {

Checks ChecksOwnedBy(const Store& store, std::string_view owner) {
  Checks checks;
  for (const Check& check : store.Lookup<Check>(By::kInstance, owner)) checks.push_back(&check);
  return checks;
}

}  // namespace

Instance InstanceOf(const Store& store, const Service& service, const Instance* previous) {
  Instance instance{store.Find<Node>(Lower(service.node)), &service, ChecksOwnedBy(store, KeyOf(service))};
  if (previous != nullptr && previous->node == instance.node) {
    instance.node_checks = previous->node_checks;
  } else if (Checks checks = ChecksOwnedBy(store, NodeScopedKey(service.node, "")); !checks.empty()) {
    instance.node_checks = std::make_shared<const Checks>(std::move(checks));
  }
  return instance;
}

std::vector<Instance> InstancesOf(const Store& store, std::string_view name) {
  std::vector<Instance> instances;
  for (const Service& service : store.Lookup<Service>(By::kName, Lower(name))) {
    instances.push_back(InstanceOf(store, service, instances.empty() ? nullptr : &instances.back()));
  }
  // An import may write a service before its node.
  std::erase_if(instances, [](const Instance& instance) { return instance.node == nullptr; });
  return instances;
}

bool CheckMatcher::Matches(const Instance& instance) {
  if (node_checks_ != instance.node_checks) {
    node_checks_ = instance.node_checks;
    node_matches_ = node_checks_ != nullptr && std::ranges::any_of(*node_checks_, std::ref(predicate_));
  }
  return node_matches_ || std::ranges::any_of(instance.checks, std::ref(predicate_));
}

void TagMatcher::Require(std::string_view tag) {
  if (!std::exchange(conditions_[Lower(tag)].required, true)) ++required_count_;
}

bool TagMatcher::Matches(const Service& service) {
  if (conditions_.empty()) return true;
  ++service_count_;
  std::size_t found = 0;
  for (const std::string_view tag : service.tags) {
    const auto condition = conditions_.find(Lower(tag));
    if (condition == conditions_.end()) continue;
    if (condition->second.forbidden) return false;
    if (std::exchange(condition->second.last_seen, service_count_) != service_count_) ++found;
  }
  return found == required_count_;
}

bool ContainsAll(const Pairs& meta, const Pairs& wanted) {
  return std::ranges::all_of(wanted, [&meta](const Pair& pair) {
    const auto found = std::ranges::lower_bound(meta, pair.name, {}, &Pair::name);
    return found != meta.end() && *found == pair;
  });
}

}  // namespace quorate::coord::consul
