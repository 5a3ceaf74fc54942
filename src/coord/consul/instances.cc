#include "coord/consul/instances.h"

#include <algorithm>

namespace quorate::coord::consul {

std::vector<const Check*> ChecksOf(const Store& store, const Service& service) {
  std::vector<const Check*> checks;
  for (const std::string& owner : {OnNode(service.node, ""), KeyOf(service)}) {
    for (const Check& check : store.Linked<Check>(By::kInstance, owner)) checks.push_back(&check);
  }
  return checks;
}

std::vector<Instance> InstancesOf(const Store& store, std::string_view name) {
  std::vector<Instance> instances;
  for (const Service& service : store.Linked<Service>(By::kName, Lower(name))) {
    const Node* node = store.Find<Node>(Lower(service.node));  // an import may bring it later
    if (node != nullptr) instances.push_back({node, &service, ChecksOf(store, service)});
  }
  return instances;
}

bool HasTag(const Service& service, std::string_view tag) {
  return std::ranges::any_of(service.tags,
                             [wanted = Lower(tag)](const std::string& has) { return Lower(has) == wanted; });
}

bool HasAll(const Pairs& meta, const Pairs& wanted) {
  return std::ranges::all_of(wanted, [&meta](const Pair& pair) { return std::ranges::find(meta, pair) != meta.end(); });
}

}  // namespace quorate::coord::consul
