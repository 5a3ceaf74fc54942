#include "node/process/switch_pause.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "base/time_units.h"

namespace quorate::server {

std::string DescribePause(std::uint64_t pause_ns, std::vector<RenewedClaim> claims) {
  constexpr std::size_t kNamedClaimsMax = 20;
  const std::uint64_t pause_seconds = pause_ns / kSecond + 1;
  const std::size_t total = claims.size();
  std::erase_if(claims, [&](const RenewedClaim& claim) { return claim.ttl_ns / 2 > pause_seconds * kSecond; });
  std::ranges::stable_sort(claims, {}, &RenewedClaim::ttl_ns);

  std::string text = fmt::format("expected pause: about {} s\n", pause_seconds);
  text += fmt::format("sessions and leases at risk: {} of {}\n", claims.size(), total);
  for (const RenewedClaim& claim : claims | std::views::take(kNamedClaimsMax))
    text += fmt::format("  {}, which lasts {:g} s\n", claim.name, static_cast<double>(claim.ttl_ns) / kSecond);
  if (claims.size() > kNamedClaimsMax) text += fmt::format("  and {} more\n", claims.size() - kNamedClaimsMax);
  return text;
}

}  // namespace quorate::server
