#include "server/consul/checks/probe_scheduler.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/hash/stable_hash.h"
#include "base/time_units.h"
#include "env/scoped_timer.h"
#include "frontend/consul/parse.h"

namespace quorate::server::consul {
namespace {

constexpr std::uint64_t kDefaultIntervalNs = 10 * kSecond;
constexpr std::uint64_t kIntervalNsMax = 365 * 86'400 * kSecond;
constexpr std::uint64_t kOutputRefreshNs = 300 * kSecond;
constexpr std::uint64_t kSpreadPerCheckNs = 10 * kMillisecond;

}  // namespace

struct ProbeScheduler::Entry : std::enable_shared_from_this<Entry> {
  Entry(std::string check_key, const coord::consul::Check& check, env::Executor& executor)
      : key(std::move(check_key)), definition(check.definition), create_index(check.create_index), timer(executor) {
    // The first probe of a new check counts at once. A check that has output was probed before, so thresholds apply.
    // If it is critical, further failures must not turn it into a warning.
    const bool is_new = check.output.empty();
    if (is_new) successes = definition.successes_before_passing;
    if (is_new || check.status == coord::consul::kCritical) failures = definition.failures_before_critical;
  }

  bool Matches(const coord::consul::Check& check) const {
    return check.create_index == create_index && check.definition == definition;
  }
  std::uint64_t interval_ns() const {
    return definition.interval_ns == 0 ? kDefaultIntervalNs
                                       : std::clamp(definition.interval_ns, kSecond, kIntervalNsMax);
  }
  // Counts one result. Returns the status to report, or nullopt unless enough consecutive results agree.
  std::optional<std::string> CountTowardsThresholds(const std::string& status) {
    if (status != coord::consul::kCritical) {
      failures = 0;
      if (successes < definition.successes_before_passing) ++successes;
      return successes >= definition.successes_before_passing ? std::optional(status) : std::nullopt;
    }

    successes = 0;
    if (failures < definition.failures_before_critical) ++failures;
    if (failures >= definition.failures_before_critical) return status;
    if (failures >= frontend::consul::FailuresBeforeWarning(definition)) return coord::consul::kWarning;
    return std::nullopt;
  }

  const std::string key;
  const coord::consul::CheckDefinition definition;
  const coord::consul::Index create_index;
  env::ScopedTimer timer;
  std::unique_ptr<Prober::Probe> probe;
  std::int64_t successes = 0, failures = 0;
  CheckResult reported, latest;
  std::uint64_t reported_at_ns = 0;
};

ProbeScheduler::ProbeScheduler(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks,
                               std::size_t probes_max, ResultCallback on_result)
    : executor_(executor),
      prober_(reactor, executor, std::move(networks)),
      on_result_(std::move(on_result)),
      free_slots_(probes_max) {}

ProbeScheduler::~ProbeScheduler() = default;

void ProbeScheduler::SetChecks(const Checks& checks) {
  std::erase_if(entries_, [&](const auto& entry) {
    const auto wanted = checks.find(entry.first);
    const bool stale = wanted == checks.end() || !entry.second->Matches(*wanted->second);
    if (stale && entry.second->probe != nullptr) ++free_slots_;
    return stale;
  });
  const std::size_t batch_size = checks.size() - entries_.size();
  for (const auto& [key, check] : checks) SetCheck(key, *check, batch_size);
  StartDueProbes();
}

void ProbeScheduler::SetCheck(const std::string& key, const coord::consul::Check& check, std::size_t batch_size) {
  if (const auto old = entries_.find(key); old != entries_.end() && old->second->Matches(check)) return;
  RemoveCheck(key);
  Entry& entry = *(entries_[key] = std::make_shared<Entry>(key, check, executor_));
  // Probe a single new check almost at once. Spread a large batch, such as a dead member's share, over the interval.
  ScheduleProbe(entry, StableHash(key) % std::min(batch_size * kSpreadPerCheckNs, entry.interval_ns()));
}

void ProbeScheduler::RemoveCheck(const std::string& key) {
  const auto removed = entries_.extract(key);
  if (!removed || removed.mapped()->probe == nullptr) return;
  ++free_slots_;
  StartDueProbes();
}

const CheckResult* ProbeScheduler::LatestResult(const std::string& key) const {
  return LastResult(key) == nullptr ? nullptr : &entries_.at(key)->latest;
}

const CheckResult* ProbeScheduler::LastResult(const std::string& key) const {
  const auto found = entries_.find(key);
  return found == entries_.end() || found->second->reported.status.empty() ? nullptr : &found->second->reported;
}

void ProbeScheduler::ScheduleProbe(Entry& entry, std::uint64_t delay_ns) {
  entry.timer.Set(delay_ns, [this, &entry] {
    due_.push_back(entry.weak_from_this());
    StartDueProbes();
  });
}

void ProbeScheduler::StartDueProbes() {
  for (; free_slots_ > 0 && !due_.empty(); due_.pop_front()) {
    Entry* const entry = due_.front().lock().get();
    if (entry == nullptr) continue;
    --free_slots_;
    const Prober::Done done = [this, entry](CheckResult result) { OnProbeDone(*entry, std::move(result)); };
    if (start_probe_) entry->probe = start_probe_(entry->definition, done);
    if (entry->probe == nullptr) entry->probe = prober_.Start(entry->definition, done);
  }
}

void ProbeScheduler::OnProbeDone(Entry& entry, CheckResult result) {
  entry.probe = nullptr;
  ++free_slots_;
  ++probes_completed_;
  ScheduleProbe(entry, entry.interval_ns());
  StartDueProbes();
  std::optional<std::string> status = entry.CountTowardsThresholds(result.status);
  if (!status) return;
  result.status = *std::move(status);
  entry.latest = result;
  const std::uint64_t now_ns = net::Reactor::NowNs();
  if (result.status != entry.reported.status || now_ns - entry.reported_at_ns >= kOutputRefreshNs) {
    entry.reported = std::move(result);
    entry.reported_at_ns = now_ns;
  }
  on_result_(entry.key);
}

}  // namespace quorate::server::consul
