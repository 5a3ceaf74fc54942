// SelectedChecks keeps track of the checks in the catalog that satisfy a predicate. A periodic task uses it so that a
// flapping check makes it look at one node, and not at every check of the datacenter. It runs on the main thread.
#pragma once

#include <functional>
#include <map>
#include <ranges>
#include <set>
#include <string>

#include "coord/consul/change_feed.h"
#include "coord/consul/store.h"

namespace quorate::server::consul {

class SelectedChecks final : private coord::consul::ChangeListener {
 public:
  using Predicate = bool (*)(const coord::consul::Check&);

  SelectedChecks(coord::consul::ChangeFeed& feed, Predicate predicate);
  SelectedChecks(const SelectedChecks&) = delete;
  SelectedChecks& operator=(const SelectedChecks&) = delete;
  ~SelectedChecks() override;

  // Catches up with the catalog. Returns the keys of the nodes on which a selected check may have appeared, changed or
  // disappeared.
  std::set<std::string> Refresh();
  // Returns the selected checks in key order. REQUIRES that no command has been applied since Refresh.
  auto checks() const {
    return std::views::keys(indexes_) | std::views::transform([this](const std::string& key) -> const auto& {
             return *feed_.store().Find<coord::consul::Check>(key);
           });
  }

 private:
  using Indexes = std::map<std::string, coord::consul::Index>;  // The modify index of each check, by key.

  void OnChanged(const std::string& topic) override;
  void RefreshPrefix(const std::string& prefix, std::set<std::string>* nodes);

  coord::consul::ChangeFeed& feed_;
  const Predicate predicate_;
  Indexes indexes_;
  std::set<std::string> changed_nodes_;
  bool all_changed_ = true;
};

}  // namespace quorate::server::consul
