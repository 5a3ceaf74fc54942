#include "server/consul/checks/selected_checks.h"

#include <algorithm>
#include <utility>

#include "coord/consul/indexes.h"

namespace quorate::server::consul {

SelectedChecks::SelectedChecks(coord::consul::ChangeFeed& feed, Predicate predicate)
    : feed_(feed), predicate_(predicate) {
  feed_.AddListener(this);
}

SelectedChecks::~SelectedChecks() {
  feed_.RemoveListener(this);
}

void SelectedChecks::OnChanged(const std::string& topic) {
  constexpr std::size_t kChangedNodesMax = 4'096;  // Bounds the memory while the owner does not call Refresh.
  if (topic.starts_with(static_cast<char>(coord::consul::TopicKind::kNodeChecks)))
    changed_nodes_.insert(topic.substr(1));
  if (topic.empty() || changed_nodes_.size() > kChangedNodesMax) {
    all_changed_ = true;
    changed_nodes_.clear();
  }
}

bool SelectedChecks::Refresh() {
  const std::set<std::string> nodes = std::exchange(changed_nodes_, {});
  if (std::exchange(all_changed_, false)) {
    RefreshPrefix("");
    return true;
  }

  bool changed = false;
  for (const std::string& node : nodes) {
    if (RefreshPrefix(coord::consul::NodeScopedKey(node, ""))) changed = true;
  }
  return changed;
}

bool SelectedChecks::RefreshPrefix(const std::string& prefix) {
  Indexes current;
  for (const coord::consul::Check& check : feed_.store().All<coord::consul::Check>(prefix)) {
    if (predicate_(check)) current.emplace_hint(current.end(), KeyOf(check), check.modify_index);
  }

  const auto first = indexes_.lower_bound(prefix);
  const auto last =
      std::find_if(first, indexes_.end(), [&](const auto& entry) { return !entry.first.starts_with(prefix); });
  if (std::equal(first, last, current.begin(), current.end())) return false;
  indexes_.erase(first, last);
  indexes_.merge(current);
  return true;
}

}  // namespace quorate::server::consul
