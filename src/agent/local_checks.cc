#include "agent/local_checks.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "env/posix/posix_clock.h"
#include "frontend/consul/output.h"
#include "frontend/consul/text_util.h"
#include "server/consul/checks/target.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kLocalProbesMax = 256;
constexpr std::size_t kSpreadChecksMax = 100;            // The first probe of a check starts within a second.
constexpr std::uint64_t kLocalTtlMaxNs = INT64_MAX / 2;  // Keeps an expiry within the range of the wall clock.
constexpr char kTtlExpired[] = "TTL expired";

ServerRequest MakeCheckUpdate(const ServerLink& link, const std::string& check, const CheckResult& result,
                              const EntryToken& token) {
  frontend::consul::Output body;
  body.Object().Text("Status", result.status).Text("Output", result.output);
  return link.MakePut("agent/check/update/" + frontend::consul::EscapeUrl(check), body.Take(), token);
}

}  // namespace

bool IsUnknownCheckError(const std::string& message) {
  return message.find("does not have associated TTL") != std::string::npos;
}

LocalChecks::LocalChecks(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks,
                         ServerLink& link, AgentState& state, std::function<void()> on_unknown)
    : link_(link),
      state_(state),
      on_unknown_(std::move(on_unknown)),
      scripts_(executor),
      schedule_(reactor, executor, std::move(networks), kLocalProbesMax, [this](const std::string& id) {
        SetResult(EntryKey::OfCheck(id), *schedule_.LastResult(id), /*accepted=*/false);
      }) {
  schedule_.SetProbeStarter(
      [this](const auto& definition, const auto& done) { return scripts_.Start(definition, done); });
}

void LocalChecks::Track(const EntryKey& key) {
  const LocalEntry& entry = *state_.Find(key);
  const coord::consul::Check& check = entry.check;
  const auto [tracked, is_new] = tracked_.try_emplace(key);
  Update(tracked->second, is_new ? CheckResult{check.status, check.output} : ResultOf(key));
  if (is_new && entry.report) {
    RestoreReport(key, *entry.report);
  } else {
    RestartTtl(key);
  }
  const bool runs = check.type == "script" ? !entry.file.empty() : server::consul::HasTarget(check.definition);
  if (!runs || entry.foreign) return schedule_.RemoveCheck(key.id);
  schedule_.SetCheck(key.id, check, std::min(tracked_.size(), kSpreadChecksMax));
}

void LocalChecks::Untrack(const EntryKey& key) {
  if (const auto tracked = tracked_.extract(key)) link_.servers().Cancel(tracked.mapped().in_flight);
  pending_.erase(key);
  schedule_.RemoveCheck(key.id);
}

void LocalChecks::Update(Tracked& tracked, CheckResult result) {
  if (tracked.result.status != coord::consul::kCritical) tracked.critical_since_ns = net::Reactor::NowNs();
  tracked.result = std::move(result);
}

void LocalChecks::RestartTtl(const EntryKey& key) {
  const std::uint64_t ttl_ns = state_.Find(key)->check.definition.ttl_ns;
  tracked_.at(key).expires_ns = ttl_ns == 0 ? UINT64_MAX : net::Reactor::NowNs() + std::min(ttl_ns, kLocalTtlMaxNs);
  StoreReport(key);
}

void LocalChecks::StoreReport(const EntryKey& key) {
  const Tracked& tracked = tracked_.at(key);
  if (!tracked.authoritative || tracked.expires_ns == UINT64_MAX) return;
  const auto remaining_ns = static_cast<std::int64_t>(tracked.expires_ns - net::Reactor::NowNs());
  const std::int64_t expires_ns = env::PosixClock().WallNs() + remaining_ns;
  state_.SetReport(key, TtlReport{tracked.result.status, tracked.result.output, expires_ns, tracked.client});
  state_.SaveReports();
}

// The remaining time is limited to the TTL, because the wall clock may have been set back.
void LocalChecks::RestoreReport(const EntryKey& key, const TtlReport& report) {
  Tracked& tracked = tracked_.at(key);
  const std::uint64_t remaining_ns = std::max<std::int64_t>(report.expires_ns - env::PosixClock().WallNs(), 0);
  Update(tracked, {report.status, report.output});
  tracked.expires_ns = net::Reactor::NowNs() + std::min(remaining_ns, state_.Find(key)->check.definition.ttl_ns);
  tracked.authoritative = true;
  tracked.client = report.client;
  tracked.restored = !report.client;
  if (report.client) pending_.insert(key);
}

CheckResult LocalChecks::ResultOf(const EntryKey& key) const {
  if (const CheckResult* probe = LatestProbe(key)) return *probe;
  const Tracked& tracked = tracked_.at(key);
  if (net::Reactor::NowNs() < tracked.expires_ns) return tracked.result;
  const std::string& output = tracked.result.output;
  if (output.starts_with(kTtlExpired)) return {coord::consul::kCritical, output};
  return {coord::consul::kCritical,
          kTtlExpired + (output.empty() ? "" : " (last output before timeout follows): " + output)};
}

bool LocalChecks::IsCriticalForTooLong(const EntryKey& key) const {
  const std::uint64_t limit_ns = state_.Find(key)->check.definition.deregister_after_ns;
  const Tracked& tracked = tracked_.at(key);
  const std::uint64_t since_ns =
      tracked.result.status == coord::consul::kCritical ? tracked.critical_since_ns : tracked.expires_ns;
  const std::uint64_t now_ns = net::Reactor::NowNs() + kSecond / 10;  // The servers' timer starts slightly earlier.
  return limit_ns != 0 && since_ns < now_ns && now_ns - since_ns >= limit_ns;
}

void LocalChecks::SetResult(const EntryKey& key, CheckResult result, bool accepted, EntryToken client) {
  Tracked& tracked = tracked_.at(key);
  Update(tracked, std::move(result));
  tracked.authoritative = true;
  tracked.restored = false;
  tracked.client = std::move(client);
  RestartTtl(key);
  if (accepted && tracked.in_flight == 0) tracked.sent = tracked.result;
  Report(key);
}

void LocalChecks::Reconcile(const EntryKey& key, const coord::consul::Check& in_catalog) {
  Tracked& tracked = tracked_.at(key);
  const bool failed_since = in_catalog.status != coord::consul::kPassing && in_catalog.status != tracked.result.status;
  if (std::exchange(tracked.restored, false) && failed_since && tracked.result.status != coord::consul::kCritical) {
    tracked.authoritative = false;
    state_.SetReport(key, std::nullopt);
  }
  if (!tracked.authoritative) {
    Update(tracked, {in_catalog.status, in_catalog.output});
  } else if (in_catalog.status != ResultOf(key).status && !in_catalog.output.starts_with(kTtlExpired)) {
    Resend(key);
  }
}

void LocalChecks::Resend(const EntryKey& key) {
  Tracked& tracked = tracked_.at(key);
  link_.servers().Cancel(std::exchange(tracked.in_flight, 0));
  tracked.sent = {};
  Report(key);
}

void LocalChecks::SendPending() {
  for (const EntryKey& key : std::exchange(pending_, {})) Report(key);
}

void LocalChecks::Report(const EntryKey& key) {
  Tracked& tracked = tracked_.at(key);
  if (!tracked.authoritative || tracked.in_flight != 0 || tracked.result == tracked.sent) return;
  if (link_.offline()) {
    pending_.insert(key);
    return;
  }
  const LocalEntry& entry = *state_.Find(key);
  tracked.sent = {};  // Even a failed report may change the servers' result.
  tracked.in_flight = link_.servers().Send(
      MakeCheckUpdate(link_, entry.check.id, ResultOf(key), tracked.client ? tracked.client : entry.token),
      [this, key, result = tracked.result](const auto& reply) { OnReported(key, result, StatusOfReply(reply)); });
}

void LocalChecks::OnReported(const EntryKey& key, const CheckResult& result, const Status& status) {
  Tracked& tracked = tracked_.at(key);
  tracked.in_flight = 0;
  if (status.code() == StatusCode::kUnavailable) {
    pending_.insert(key);
    return;
  }
  tracked.sent = result;  // If it was rejected, the next comparison with the catalog sends it again.
  if (status.ok() && tracked.result == result && tracked.client) {
    tracked.client.reset();
    StoreReport(key);
  }
  if (status.code() == StatusCode::kPermissionDenied && tracked.client && tracked.result == result) {
    tracked.authoritative = false;
    state_.SetReport(key, std::nullopt);
    on_unknown_();
  } else if (IsUnknownCheckError(status.message()) && !state_.Find(key)->foreign) {
    on_unknown_();
  } else if (std::exchange(tracked.last_logged_error, status.message()) != status.message() && !status.ok()) {
    LogWarn("check " + Printable(key.id) + ": " + status.message());
  }
  Report(key);
}

}  // namespace quorate::cli::consul
