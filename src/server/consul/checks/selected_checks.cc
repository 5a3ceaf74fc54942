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

std::set<std::string> SelectedChecks::Refresh() {
  const std::set<std::string> candidates = std::exchange(changed_nodes_, {});
  std::set<std::string> nodes;
  if (std::exchange(all_changed_, false)) {
    RefreshPrefix("", &nodes);
  } else {
    for (const std::string& node : candidates) RefreshPrefix(coord::consul::NodeScopedKey(node, ""), &nodes);
  }
  return nodes;
}

void SelectedChecks::RefreshPrefix(const std::string& prefix, std::set<std::string>* nodes) {
  Indexes current;
  for (const coord::consul::Check& check : feed_.store().All<coord::consul::Check>(prefix)) {
    if (predicate_(check)) current.emplace_hint(current.end(), KeyOf(check), check.modify_index);
  }

  const auto first = indexes_.lower_bound(prefix);
  const auto last =
      std::find_if(first, indexes_.end(), [&](const auto& entry) { return !entry.first.starts_with(prefix); });
  // A restore may replace a check with another that has the same index.
  if (!prefix.empty() && std::equal(first, last, current.begin(), current.end())) return;

  const auto add_node = [nodes](const auto& entry) { nodes->insert(entry.first.substr(0, entry.first.find('\0'))); };
  std::for_each(first, last, add_node);
  std::ranges::for_each(current, add_node);
  indexes_.erase(first, last);
  indexes_.merge(current);
}

}  // namespace quorate::server::consul
