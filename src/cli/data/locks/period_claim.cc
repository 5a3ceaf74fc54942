#include "cli/data/locks/period_claim.h"

#include <cstdint>

#include "base/quantities.h"

namespace quorate::cli {
namespace {

constexpr int kClaimAttemptsMax = 5;

struct PeriodClaim {
  std::int64_t start_ms = -1;
  std::int64_t token = 0;
  std::int64_t revision = 0;  // Zero if the key is absent.
};

std::int64_t CurrentPeriodStartMs(std::chrono::milliseconds period) {
  return std::chrono::system_clock::now().time_since_epoch() / period * period.count();
}

quorate::Reply<PeriodClaim> ReadPeriodClaim(quorate::Client& client, const std::string& name) {
  const auto found = client.Get(name);
  if (!found.ok()) return found.error();
  if (found->items.empty()) return PeriodClaim();
  const std::string& text = found->first()->value;
  if (const std::size_t space = text.find(' '); space != std::string::npos) {
    const std::int64_t start_ms = ParseInteger<std::int64_t>(text.substr(0, space)).value_or(-1);
    const std::int64_t token = ParseInteger<std::int64_t>(text.substr(space + 1)).value_or(-1);
    if (start_ms >= 0 && token >= 0) return PeriodClaim{start_ms, token, found->first()->mod_revision};
  }
  return quorate::Error{quorate::ErrorCode::kInvalidArgument,
                        "--once-per needs the key \"" + name + "\", which holds other data"};
}

}  // namespace

quorate::Reply<bool> IsPeriodUnclaimed(quorate::Client& client, const std::string& name,
                                       std::chrono::milliseconds period) {
  const auto last = ReadPeriodClaim(client, name);
  if (!last.ok()) return last.error();
  return last->start_ms < CurrentPeriodStartMs(period);
}

quorate::Reply<bool> ClaimPeriod(quorate::Client& client, const quorate::Grant& grant,
                                 std::chrono::milliseconds period) {
  const auto& [name, token] = grant.token();
  const std::int64_t start_ms = CurrentPeriodStartMs(period);
  const quorate::Put claim{name, std::to_string(start_ms) + " " + std::to_string(token)};
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    const auto last = ReadPeriodClaim(client, name);
    if (!last.ok()) return last.error();
    // If the response to an earlier attempt was lost, the record may be this holder's own.
    if (last->start_ms >= start_ms) return attempt > 0 && last->token == token;
    const auto swap =
        client.Do(quorate::Txn().If(quorate::ModRevision(name) == last->revision).Then(claim), grant.fenced());
    if (swap.ok() && swap->succeeded) return true;
    if (!swap.ok() && !swap.error().may_have_happened) return swap.error();
  }
  return quorate::Error{quorate::ErrorCode::kUnavailable, "the claim of this period could not be confirmed"};
}

}  // namespace quorate::cli
