#include "coord/consul/instances.h"

namespace quorate::coord::consul {
namespace {

Checks ChecksOwnedBy(const Store& store, std::string_view owner) {
  Checks checks;
  for (const Check& check : store.Lookup<Check>(By::kInstance, owner)) checks.push_back(&check);
  return checks;
}

// Steps through all ranges together, so the longer ones are not walked to their ends. REQUIRES at least one range.
Store::Range<Node> ShortestOf(const std::vector<Store::Range<Node>>& ranges) {
  std::vector<Store::Range<Node>> rests = ranges;
  for (std::size_t i = 0;; i = (i + 1) % rests.size()) {
    if (rests[i].empty()) return ranges[i];
    ++rests[i].bounds.first;
  }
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

std::vector<const Node*> NodesWithMeta(const Store& store, const Pairs& wanted) {
  std::vector<const Node*> nodes;
  const auto add_matching = [&](const Store::Range<Node>& candidates) {
    for (const Node& node : candidates) {
      if (ContainsAll(node.meta, wanted)) nodes.push_back(&node);
    }
  };
  if (wanted.empty()) {
    add_matching(store.All<Node>());
    return nodes;
  }

  std::vector<Store::Range<Node>> ranges;
  ranges.reserve(wanted.size());
  for (const Pair& pair : wanted) ranges.push_back(store.Lookup<Node>(By::kMeta, MetaOwner(pair)));
  add_matching(ShortestOf(ranges));
  const std::ptrdiff_t indexed_count = std::ssize(nodes);
  add_matching(store.Lookup<Node>(By::kMeta));
  std::ranges::inplace_merge(nodes, nodes.begin() + indexed_count, {}, [](const Node* node) { return KeyOf(*node); });
  return nodes;
}

}  // namespace quorate::coord::consul
