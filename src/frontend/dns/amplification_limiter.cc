#include "frontend/dns/amplification_limiter.h"

#include <algorithm>

#include "base/hash/stable_hash.h"
#include "base/time_units.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::size_t kBucketCount = 4096;
constexpr std::uint64_t kBurstNs = kSecond;

}  // namespace

AmplificationLimiter::AmplificationLimiter(const Settings& settings, std::uint64_t hash_seed)
    : settings_(settings), hash_seed_(hash_seed), buckets_(kBucketCount) {}

bool AmplificationLimiter::IsTrusted(const net::IpAddress& address) const {
  return std::ranges::any_of(settings_.trusted,
                             [&](const net::IpNetwork& network) { return network.Contains(address); });
}

std::size_t AmplificationLimiter::BucketIndex(const net::IpAddress& address) const {
  return StableHash(address.Prefix(address.v4() ? 24 : 56).bytes(), hash_seed_) % kBucketCount;
}

bool AmplificationLimiter::Allows(const net::IpAddress& destination, std::uint64_t now_ns) const {
  return IsTrusted(destination) || std::max(buckets_[BucketIndex(destination)], global_bucket_) < now_ns + kBurstNs;
}

void AmplificationLimiter::Charge(const net::IpAddress& destination, std::size_t bytes, std::uint64_t now_ns) {
  if (IsTrusted(destination)) return;
  const std::uint64_t cost_ns = bytes * kSecond / settings_.rate_bytes;
  std::uint64_t& bucket = buckets_[BucketIndex(destination)];
  bucket = std::max(bucket, now_ns) + cost_ns;
  global_bucket_ = std::max(global_bucket_, now_ns) + cost_ns / kNetworksAtFullRate;
}

}  // namespace quorate::frontend::dns
