// Amplification: how much larger than their questions the datagrams to a network may be.
//
// Anybody can put a victim's address on a question. What that gains him is the difference in size, so this is what is
// rationed: for each /24 or /56, and for all together. Beyond it an answer is empty and truncated, which costs a true
// client a question over TCP. Owned by Responder, in its thread. Invariant: its memory is fixed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "frontend/dns/settings.h"
#include "net/ip_address.h"

namespace quorate::frontend::dns {

class AmplificationLimiter {
 public:
  static constexpr std::uint64_t kNetworksAtFullRate = 64;

  // `secret` decides which networks share an account.
  AmplificationLimiter(const Settings& settings, std::uint64_t hash_seed);

  bool Allows(const net::IpAddress& destination, std::uint64_t now_ns) const;
  void Charge(const net::IpAddress& destination, std::size_t bytes, std::uint64_t now_ns);

 private:
  bool IsTrusted(const net::IpAddress& address) const;
  std::size_t BucketIndex(const net::IpAddress& address) const;

  const Settings& settings_;
  const std::uint64_t hash_seed_;
  // An account is the time at which its rate will have paid for all that was sent.
  std::vector<std::uint64_t> buckets_;
  std::uint64_t global_bucket_ = 0;
};

}  // namespace quorate::frontend::dns
