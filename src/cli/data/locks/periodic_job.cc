#include "cli/data/locks/periodic_job.h"

#include <algorithm>

#include "base/quantities.h"
#include "quorate/locks.pb.h"

namespace quorate::cli {
namespace {

constexpr int kClaimAttemptsMax = 5;
constexpr std::int64_t kClaimAheadMaxMs = 60'000;  // The members' clocks differ by less.
constexpr char kLastRunSuffix[] = ".last-run";

// Returns -1 if `claim` is not of the form "START TOKEN".
std::int64_t StartOfClaim(const std::string& claim) {
  const std::size_t space = claim.find(' ');
  if (space == std::string::npos || ParseInteger<std::int64_t>(claim.substr(space + 1)).value_or(-1) < 0) return -1;
  return std::max<std::int64_t>(ParseInteger<std::int64_t>(claim.substr(0, space)).value_or(-1), -1);
}

}  // namespace

quorate::Reply<std::int64_t> PeriodicJob::ReadClusterTimeMs() {
  v1::CheckRequest request;
  request.set_name(name_);
  request.set_token(1);
  v1::CheckResponse response;
  const Status status = clock_.Invoke(client::path::kLocksCheck, request, &response, client::EtcdClient::Effect::kRead);
  if (!status.ok()) return quorate::Error{static_cast<quorate::ErrorCode>(status.code()), status.message()};
  return response.now_ms();
}

quorate::Reply<PeriodicJob::Period> PeriodicJob::ReadCurrentPeriod() {
  const auto found = client_.Get(name_);
  if (!found.ok()) return found.error();
  const auto now_ms = ReadClusterTimeMs();
  if (!now_ms.ok()) return now_ms.error();

  Period period;
  const std::int64_t length_ms = schedule_.period.count();
  period.start_ms = *now_ms - (*now_ms - schedule_.offset.count() % length_ms) % length_ms;
  period.is_due = true;
  if (found->items.empty()) return period;

  period.last_claim = found->first()->value;
  period.claim_revision = found->first()->mod_revision;
  const std::int64_t claimed_ms = StartOfClaim(period.last_claim);
  if (claimed_ms < 0) {
    return quorate::Error{quorate::ErrorCode::kInvalidArgument,
                          "--once-per needs the key \"" + name_ + "\", which holds other data"};
  }
  if (claimed_ms > *now_ms + kClaimAheadMaxMs) {
    return quorate::Error{quorate::ErrorCode::kFailedPrecondition,
                          "a process with a wrong clock has claimed a future period: delete the key \"" + name_ + "\""};
  }

  period.is_due = claimed_ms < period.start_ms;
  if (claimed_ms != period.start_ms || !schedule_.repeats_interrupted) return period;
  const auto last_run = client_.Get(name_ + kLastRunSuffix);
  if (!last_run.ok()) return last_run.error();
  period.is_due = !last_run->items.empty() && last_run->first()->value == period.last_claim + " interrupted";
  return period;
}

quorate::Reply<bool> PeriodicJob::IsDue() {
  const auto period = ReadCurrentPeriod();
  if (!period.ok()) return period.error();
  return period->is_due;
}

quorate::Reply<bool> PeriodicJob::Claim(const quorate::Grant& grant) {
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    const auto period = ReadCurrentPeriod();
    if (!period.ok()) return period.error();
    // If the response to an earlier attempt was lost, the claim may be this holder's own.
    if (!own_claim_.empty() && period->last_claim == own_claim_) return true;
    if (!period->is_due) return false;

    own_claim_ = std::to_string(period->start_ms) + " " + std::to_string(grant.token().number);
    const auto swap = client_.Do(
        quorate::Txn().If(quorate::ModRevision(name_) == period->claim_revision).Then(quorate::Put{name_, own_claim_}),
        grant.fenced());
    if (swap.ok() && swap->succeeded) return true;
    if (!swap.ok() && !swap.error().may_have_happened) return swap.error();
  }
  return quorate::Error{quorate::ErrorCode::kUnavailable, "the claim of this period could not be confirmed"};
}

quorate::Reply<quorate::Done> PeriodicJob::RecordEnd(const quorate::Grant& grant, std::string_view end) {
  // A run that has lost its lock has no valid token. The comparison keeps it from replacing a later run's record.
  const quorate::Put record{name_ + kLastRunSuffix, own_claim_ + " " + std::string(end)};
  const auto written = client_.Do(quorate::Txn().If(quorate::Value(name_) == own_claim_).Then(record),
                                  grant.lost().stop_requested() ? quorate::CallOptions() : grant.fenced());

  // Without the option, a job needs permission only for its claim.
  const bool is_optional =
      !written.ok() && written.error().code == quorate::ErrorCode::kPermissionDenied && !schedule_.repeats_interrupted;
  if (written.ok() || is_optional) return quorate::Done();
  return written.error();
}

}  // namespace quorate::cli
