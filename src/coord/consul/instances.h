// Instance: a service on a node, with the checks that speak about it. What health queries and DNS answer from.
//
// Thread rule: the store's. It points into the store, and is good until the next command.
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
  Checks checks = {};                              // its own
  std::shared_ptr<const Checks> node_checks = {};  // shared by the instances of a node; null: none

  // Calls `test` with the node's checks and then with its own, until `test` returns true. Returns whether it did.
  template <class Predicate>
  bool AnyCheck(Predicate predicate) const {
    return (node_checks != nullptr && std::ranges::any_of(*node_checks, predicate)) ||
           std::ranges::any_of(checks, predicate);
  }
};

// Returns the instance of `service`. It shares the checks of the node with `previous` if that is on the same node.
Instance InstanceOf(const Store& store, const Service& service, const Instance* previous = nullptr);
std::vector<Instance> InstancesOf(const Store& store, std::string_view name);  // in any case; by node and id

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
    std::size_t last_seen = 0;  // the value of `services_` when a service last had the tag
  };
  std::map<std::string, Condition> conditions_;
  std::size_t required_count_ = 0, service_count_ = 0;
};

bool ContainsAll(const Pairs& meta, const Pairs& wanted);

}  // namespace quorate::coord::consul
