#include "node/config/site_flags.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/quantities.h"

namespace quorate::server {
namespace {

Status InvalidSiteFlag(std::string_view flag, std::string_view reason) {
  constexpr std::string_view kServerPrefix = "quorate: ";
  if (reason.starts_with(kServerPrefix)) reason.remove_prefix(kServerPrefix.size());
  return Status::InvalidArgument(std::string("--").append(flag).append(": ").append(reason));
}

// A bound that names a protocol takes precedence over one that names none, in whatever order they are given.
Result<StalenessBounds> ParseStalenessBounds(std::string_view list) {
  constexpr std::array<std::string_view, 4> kProtocols = {"", "etcd", "zookeeper", "consul"};
  std::array<std::uint64_t, kProtocols.size()> bounds_ns{};
  for (const std::string_view item : SplitList(list)) {
    const std::size_t equals = item.find('=');
    const bool is_named = equals != std::string_view::npos;
    const std::string_view protocol = is_named ? Trim(item.substr(0, equals)) : "";
    const auto* const known = std::ranges::find(kProtocols, protocol);
    if (known == kProtocols.end())
      return InvalidSiteFlag("max-staleness", "\"" + std::string(protocol) + "\" is not etcd, zookeeper or consul");
    const Result<std::uint64_t> bound_ns = ParseDuration(Trim(item.substr(is_named ? equals + 1 : 0)));
    if (!bound_ns.ok()) return InvalidSiteFlag("max-staleness", bound_ns.status().message());
    bounds_ns.at(known - kProtocols.begin()) = std::max<std::uint64_t>(*bound_ns, 1);  // Zero would mean no bound.
  }
  const auto bound_of = [&bounds_ns](std::size_t index) { return bounds_ns.at(bounds_ns.at(index) != 0 ? index : 0); };
  return StalenessBounds{bound_of(1), bound_of(2), bound_of(3)};
}

}  // namespace

Status SetSiteSettings(const ServeFlags& flags, ServeConfig* config) {
  config->zone = Trim(flags.zone);
  if (const Status valid = coord::ValidateLabel("zone", config->zone); !valid.ok() && !config->zone.empty())
    return InvalidSiteFlag("zone", valid.message());
  const Result<coord::NodeRole> role = coord::ParseNodeRole(Trim(flags.role));
  if (!role.ok()) return InvalidSiteFlag("role", role.status().message());
  config->role = *role;
  if (*role == coord::NodeRole::kTieBreaker) config->worker_threads = 0;
  const Result<StalenessBounds> bounds = ParseStalenessBounds(flags.max_staleness);
  if (bounds.ok()) config->max_staleness = *bounds;
  return bounds.status();
}

}  // namespace quorate::server
