// AmplificationLimiter limits the use of the DNS server for amplification attacks.
//
// An attacker can send UDP queries with a victim's source address, and gains the bytes by which each response exceeds
// its query. The limiter therefore rate-limits those extra bytes, for each /24 (IPv4) or /56 (IPv6) network and for all
// networks together. Over the limit, Responder sends an empty, truncated response, so a legitimate client retries over
// TCP.
//
// The limiter uses a fixed amount of memory, and is not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "frontend/dns/settings.h"
#include "net/ip_address.h"

namespace quorate::frontend::dns {

class AmplificationLimiter {
 public:
  // The global limit is this many times the limit of one network.
  static constexpr std::uint64_t kNetworksAtFullRate = 64;

  // `hash_seed` decides which networks share a bucket.
  AmplificationLimiter(const Settings& settings, std::uint64_t hash_seed);

  bool Allows(const net::IpAddress& destination, std::uint64_t now_ns) const;
  void Charge(const net::IpAddress& destination, std::size_t bytes, std::uint64_t now_ns);

 private:
  bool IsTrusted(const net::IpAddress& address) const;
  std::size_t BucketIndex(const net::IpAddress& address) const;

  const Settings& settings_;
  const std::uint64_t hash_seed_;
  // Each bucket holds the time at which the bytes sent so far will have been paid off at the configured rate.
  std::vector<std::uint64_t> buckets_;
  std::uint64_t global_bucket_ = 0;
};

}  // namespace quorate::frontend::dns
