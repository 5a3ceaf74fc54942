// ProbeScheduler probes a set of checks periodically, and applies their success and failure thresholds to the results.
// It runs on the reactor's thread.
//
// Invariants:
// 1. A check has at most one probe in flight. The next probe starts one interval, at least a second, after the previous
//    one has ended.
// 2. At most `probes_max` probes run at once. Other checks wait in the order in which they became due.
// 3. While the status of a check is unchanged, its reported output changes at most every five minutes. Otherwise, an
//    output that contains a timestamp would wake every watcher of the service after each probe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/consul/checks/prober.h"

namespace quorate::server::consul {

class ProbeScheduler {
 public:
  using Checks = std::map<std::string, const coord::consul::Check*>;  // Any keys. Each check must satisfy HasTarget().
  // Called after each probe that meets its check's threshold, even if the result is unchanged. The callback must not
  // call SetChecks().
  using ResultCallback = std::function<void(const std::string& key)>;

  ProbeScheduler(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks,
                 std::size_t probes_max, ResultCallback on_result);
  ~ProbeScheduler();

  // Replaces the set of checks. A check with the same key, definition and create index keeps its schedule and its
  // state.
  void SetChecks(const Checks& checks);
  // These add, replace or remove one check, at a cost that does not grow with the number of checks. `batch_size` is the
  // number of checks that are being added together.
  void SetCheck(const std::string& key, const coord::consul::Check& check, std::size_t batch_size);
  void RemoveCheck(const std::string& key);
  // If `start` returns a probe, that probe replaces the Prober's. Its check need not have a target.
  using ProbeStarter =
      std::function<std::unique_ptr<Prober::Probe>(const coord::consul::CheckDefinition&, const Prober::Done&)>;
  void SetProbeStarter(ProbeStarter start) { start_probe_ = std::move(start); }
  void SetTls(env::TlsOptions options) { prober_.SetTls(std::move(options)); }
  const CheckResult* LastResult(const std::string& key) const;    // The last reported result, or null.
  const CheckResult* LatestResult(const std::string& key) const;  // The same, but with the latest output.
  std::size_t size() const { return entries_.size(); }
  std::uint64_t probes_completed() const { return probes_completed_; }

 private:
  struct Entry;
  void ScheduleProbe(Entry& entry, std::uint64_t delay_ns);
  void StartDueProbes();
  void OnProbeDone(Entry& entry, CheckResult result);

  env::Executor& executor_;
  Prober prober_;
  const ResultCallback on_result_;
  ProbeStarter start_probe_;
  std::size_t free_slots_;  // How many more probes may start.
  std::uint64_t probes_completed_ = 0;
  std::map<std::string, std::shared_ptr<Entry>> entries_;
  std::deque<std::weak_ptr<Entry>> due_;
};

}  // namespace quorate::server::consul
