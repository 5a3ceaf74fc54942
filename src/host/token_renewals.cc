#include "host/token_renewals.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::host {
namespace {

constexpr std::uint64_t kBatchDelayNs = kSecond;
constexpr std::uint64_t kNsPerTenthOfMs = kMillisecond / 10;

}  // namespace

void TokenRenewals::RecordUse(LogIndex token, std::uint64_t ttl_ms) {
  used_.insert(token);
  if (timer_ != 0) return;
  timer_ = executor_.After(std::min(kBatchDelayNs, ttl_ms * kNsPerTenthOfMs), [this] {
    timer_ = 0;
    const std::set<LogIndex> used = std::exchange(used_, {});
    renew_({used.begin(), used.end()});
  });
}

}  // namespace quorate::host
