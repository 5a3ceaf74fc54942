// An Instance is a service on a node, together with the checks that determine its health. Health queries and DNS build
// their responses from instances.
//
// Functions that take a Store run on the space's strand. An Instance points to stored records, and is valid until the
// next command unless the store is pinned (Store::Pin).
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coord/consul/store.h"

namespace quorate::coord::consul {

using Checks = std::vector<const Check*>;

struct Instance {
  const Node* node = nullptr;
  const Service* service = nullptr;
  Checks checks = {};                              // The service's own checks.
  std::shared_ptr<const Checks> node_checks = {};  // Shared by all instances on the node. Null if there are none.

  // Returns true if `predicate` holds for any check. Tests the node's checks first, and stops at the first match.
  template <class Predicate>
  bool AnyCheck(Predicate predicate) const {
    return (node_checks != nullptr && std::ranges::any_of(*node_checks, predicate)) ||
           std::ranges::any_of(checks, predicate);
  }
};

// Returns the instance of `service`. It shares the checks of the node with `previous` if that is on the same node.
Instance InstanceOf(const Store& store, const Service& service, const Instance* previous = nullptr);
// Returns the instances of the service `name`, matched in any letter case, ordered by node and id.
std::vector<Instance> InstancesOf(const Store& store, std::string_view name);

// CheckMatcher finds instances that have a matching check. If the instances come ordered by node, it tests the checks
// of each node only once.
class CheckMatcher {
 public:
  explicit CheckMatcher(std::function<bool(const Check*)> predicate) : predicate_(std::move(predicate)) {}
  bool Matches(const Instance& instance);

 private:
  std::function<bool(const Check*)> predicate_;
  std::shared_ptr<const Checks> node_checks_;
  bool node_matches_ = false;
};

// TagMatcher finds services that have all required tags and no forbidden tag, in any letter case. It reads the tags of
// a service once, however many conditions there are.
class TagMatcher {
 public:
  void Require(std::string_view tag);
  void Forbid(std::string_view tag) { conditions_[Lower(tag)].forbidden = true; }
  bool Matches(const Service& service);

 private:
  struct Condition {
    bool required = false, forbidden = false;
    std::size_t last_seen = 0;  // The value of `service_count_` when a service last had the tag.
  };
  std::map<std::string, Condition> conditions_;
  std::size_t required_count_ = 0, service_count_ = 0;
};

// Returns true if `meta`, which must be sorted by name, contains every pair in `wanted`.
bool ContainsAll(const Pairs& meta, const Pairs& wanted);
// Returns the nodes whose metadata contains every pair in `wanted`, ordered by key. It visits only the nodes that have
// the rarest of these pairs.
std::vector<const Node*> NodesWithMeta(const Store& store, const Pairs& wanted);

}  // namespace quorate::coord::consul
