#include "frontend/dns/amplification.h"

#include <algorithm>

#include "base/quantities.h"
#include "base/scatter.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::size_t kAccounts = 4096;
constexpr std::uint64_t kCreditNs = kNsPerSecond;

}  // namespace

Amplification::Amplification(const Settings& settings, std::uint64_t secret)
    : settings_(settings), secret_(secret), accounts_(kAccounts) {}

bool Amplification::Trusted(const net::IpAddress& address) const {
  return std::ranges::any_of(settings_.trusted, [&](const net::IpNetwork& network) { return network.Contains(address); });
}

std::size_t Amplification::AccountOf(const net::IpAddress& address) const {
  return Scatter(address.Prefix(address.v4() ? 24 : 56).bytes(), secret_) % kAccounts;
}

bool Amplification::Allows(const net::IpAddress& to, std::uint64_t now_ns) const {
  return Trusted(to) || std::max(accounts_[AccountOf(to)], of_all_) < now_ns + kCreditNs;
}

void Amplification::Charge(const net::IpAddress& to, std::size_t bytes, std::uint64_t now_ns) {
  if (Trusted(to)) return;
  const std::uint64_t cost_ns = bytes * kNsPerSecond / settings_.rate_bytes;
  std::uint64_t& account = accounts_[AccountOf(to)];
  account = std::max(account, now_ns) + cost_ns;
  of_all_ = std::max(of_all_, now_ns) + cost_ns / kNetworksAtFullRate;
}

}  // namespace quorate::frontend::dns
