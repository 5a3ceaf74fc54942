// RateLimiter enforces one RateLimit with the generic cell rate algorithm. Each request moves a "paid until" time
// forward by its cost, and requests may start while that time is not far ahead. Not thread-safe.
//
// The size of a response is unknown when its request starts. A request therefore pays for a response like the recent
// ones, and the difference is settled at its end. Otherwise many large reads could start at once.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "base/limits/rate_limit.h"

namespace quorate::requests {

class RateLimiter {
 public:
  explicit RateLimiter(RateLimit limit) : limit_(std::move(limit)) {}

  const RateLimit& limit() const { return limit_; }
  bool Covers(std::string_view caller, std::string_view host) const {
    return (limit_.caller.empty() || limit_.caller == caller) && (limit_.host.empty() || limit_.host == host);
  }
  bool Allows(std::uint64_t now_ns) const {
    return std::max(requests_paid_until_, bytes_paid_until_) <= Seconds(now_ns) + kBurstSeconds;
  }
  // Returns the response bytes that were paid in advance, for Settle.
  double Charge(std::uint64_t now_ns, double request_bytes) {
    const double advance = response_bytes_.value_or(kBurstSeconds * static_cast<double>(limit_.bytes_per_second));
    Pay(now_ns, 1, limit_.requests_per_second, &requests_paid_until_);
    Pay(now_ns, request_bytes + advance, limit_.bytes_per_second, &bytes_paid_until_);
    return advance;
  }
  void Settle(std::uint64_t now_ns, double advance, double response_bytes) {
    Pay(now_ns, response_bytes - advance, limit_.bytes_per_second, &bytes_paid_until_);
    response_bytes_ = (response_bytes_.value_or(response_bytes) + response_bytes) / 2;
  }
  void Refund(std::uint64_t now_ns, double bytes) {
    Pay(now_ns, -1, limit_.requests_per_second, &requests_paid_until_);
    Pay(now_ns, -bytes, limit_.bytes_per_second, &bytes_paid_until_);
  }

  bool has_waiters = false;  // While it is set, new requests must queue too.

 private:
  static constexpr double kBurstSeconds = 0.1;
  static constexpr double kDebtSecondsMax = 60;

  static double Seconds(std::uint64_t ns) { return static_cast<double>(ns) / 1e9; }
  static void Pay(std::uint64_t now_ns, double amount, std::uint64_t per_second, double* paid_until) {
    if (per_second == 0) return;
    const double now = Seconds(now_ns);
    *paid_until =
        std::min(std::max(*paid_until, now) + amount / static_cast<double>(per_second), now + kDebtSecondsMax);
  }

  const RateLimit limit_;
  double requests_paid_until_ = 0, bytes_paid_until_ = 0;  // In seconds of the monotonic clock.
  std::optional<double> response_bytes_;                   // A moving average.
};

}  // namespace quorate::requests
