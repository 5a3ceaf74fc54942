#include "frontend/consul/visibility.h"

#include <algorithm>

namespace quorate::frontend::consul {

bool Visibility::Decisions::Decide(const Rights& rights, std::string_view name) {
  if (by_name.empty() && !reads_all) reads_all = rights.CanReadAll(resource);
  if (reads_all) return true;

  // Lists are ordered by node or by service, so a name mostly repeats at once.
  if (by_name.empty() || by_name.back().first != name) {
    by_name.emplace_back(name, rights.CanRead(resource, name));
    bytes += sizeof by_name.back() + name.size();
  }
  return by_name.back().second;
}

bool Visibility::Decisions::HoldFor(const Rights& rights) const {
  if (reads_all) return rights.CanReadAll(resource);
  return std::ranges::all_of(
      by_name, [&](const auto& decision) { return rights.CanRead(resource, decision.first) == decision.second; });
}

}  // namespace quorate::frontend::consul
