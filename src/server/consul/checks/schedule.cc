#include "server/consul/checks/schedule.h"

#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "base/scatter.h"
#include "env/scoped_timer.h"

namespace quorate::server::consul {
namespace {

constexpr std::uint64_t kUnsetIntervalNs = 10 * kNsPerSecond;
constexpr std::uint64_t kIntervalNsMax = 365 * 86'400 * kNsPerSecond;
constexpr std::uint64_t kOutputRefreshNs = 300 * kNsPerSecond;
constexpr std::uint64_t kSpreadPerCheckNs = 10'000'000;

}  // namespace

struct Schedule::Entry : std::enable_shared_from_this<Entry> {
  Entry(std::string its_key, const coord::consul::Check& check, env::Executor& executor)
      : key(std::move(its_key)), definition(check.definition), created(check.create_index), timer(executor) {
    if (!check.output.empty()) return;  // taken over. The very first probe of a check counts at once
    successes = definition.success_before;
    failures = definition.failures_before;
  }

  bool Is(const coord::consul::Check& check) const {
    return check.create_index == created && check.definition == definition;
  }
  std::uint64_t interval_ns() const {
    return definition.interval_ns == 0 ? kUnsetIntervalNs
                                       : std::clamp(definition.interval_ns, kNsPerSecond, kIntervalNsMax);
  }
  // Whether there are enough of them in a row.
  bool Count(bool failed) {
    (failed ? successes : failures) = 0;
    std::int64_t& in_a_row = failed ? failures : successes;
    const std::int64_t needed = failed ? definition.failures_before : definition.success_before;
    return in_a_row >= needed || ++in_a_row == needed;
  }

  const std::string key;
  const coord::consul::Definition definition;
  const coord::consul::Index created;
  env::ScopedTimer timer;
  std::unique_ptr<Prober::Probe> probe;
  std::int64_t successes = 0, failures = 0;
  Verdict reported;
  std::uint64_t reported_at_ns = 0;
};

Schedule::Schedule(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks,
                   std::size_t probes_max, ResultCallback on_result)
    : executor_(executor), prober_(reactor, executor, std::move(networks)), on_result_(std::move(on_result)), free_slots_(probes_max) {}

Schedule::~Schedule() = default;

void Schedule::Run(const Checks& checks) {
  std::erase_if(entries_, [&](const auto& entry) {
    const auto wanted = checks.find(entry.first);
    const bool goes = wanted == checks.end() || !entry.second->Is(*wanted->second);
    if (goes && entry.second->probe != nullptr) ++free_slots_;
    return goes;
  });
  // One that is new is probed at once, a dead member's thousands over their intervals.
  const std::uint64_t spread_ns = (checks.size() - entries_.size()) * kSpreadPerCheckNs;
  for (const auto& [key, check] : checks) {
    std::shared_ptr<Entry>& entry = entries_[key];
    if (entry != nullptr) continue;
    entry = std::make_shared<Entry>(key, *check, executor_);
    Await(*entry, Scatter(key) % std::min(spread_ns, entry->interval_ns()));
  }
  StartDue();
}

const Verdict* Schedule::VerdictOf(const std::string& key) const {
  const auto found = entries_.find(key);
  return found == entries_.end() || found->second->reported.status.empty() ? nullptr : &found->second->reported;
}

void Schedule::Await(Entry& entry, std::uint64_t delay_ns) {
  entry.timer.Set(delay_ns, [this, &entry] {
    due_.push_back(entry.weak_from_this());
    StartDue();
  });
}

void Schedule::StartDue() {
  for (; free_slots_ > 0 && !due_.empty(); due_.pop_front()) {
    Entry* const entry = due_.front().lock().get();
    if (entry == nullptr) continue;
    --free_slots_;
    entry->probe =
        prober_.Start(entry->definition, [this, entry](Verdict verdict) { OnProbed(*entry, std::move(verdict)); });
  }
}

void Schedule::OnProbed(Entry& entry, Verdict verdict) {
  entry.probe = nullptr;
  ++free_slots_;
  ++probes_;
  Await(entry, entry.interval_ns());
  StartDue();
  if (!entry.Count(verdict.status == coord::consul::kCritical)) return;
  const std::uint64_t now_ns = net::Reactor::NowNs();
  if (verdict.status != entry.reported.status || now_ns - entry.reported_at_ns >= kOutputRefreshNs) {
    entry.reported = std::move(verdict);
    entry.reported_at_ns = now_ns;
  }
  on_result_(entry.key);
}

}  // namespace quorate::server::consul
