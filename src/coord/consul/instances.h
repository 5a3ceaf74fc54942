// Instance: a service on a node, with the checks that speak about it. What health queries and DNS answer from.
//
// Thread rule: the store's. It points into the store, and is good until the next command.
#pragma once

#include <string_view>
#include <vector>

#include "coord/consul/store.h"

namespace quorate::coord::consul {

struct Instance {
  const Node* node = nullptr;
  const Service* service = nullptr;
  std::vector<const Check*> checks;  // the node's, then its own
};

std::vector<const Check*> ChecksOf(const Store& store, const Service& service);
std::vector<Instance> InstancesOf(const Store& store, std::string_view name);  // in any case; by node and id
bool HasTag(const Service& service, std::string_view tag);                     // in any case
bool HasAll(const Pairs& meta, const Pairs& wanted);

}  // namespace quorate::coord::consul
