// Schedule: checks that are probed again and again, and what their probes amount to.
//
// Owned by a member's CheckRunner and by the agent. Thread rule: the reactor's thread. Invariants:
//  1. A check has one probe at a time; the next begins an interval, at least a second, after its end.
//  2. Beyond `probes_max` at once, checks wait in the order in which they became due.
//  3. Under one status the output that is told changes every five minutes at most: one that has the time of day in it
//  would otherwise wake every watcher of its service at each probe.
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
  using Checks = std::map<std::string, const coord::consul::Check*>;  // by any key; each HasTarget
  // There is a verdict: after every probe that is over its threshold. It does not call Run.
  using ResultCallback = std::function<void(const std::string& key)>;

  ProbeScheduler(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks,
                 std::size_t probes_max, ResultCallback on_result);
  ~ProbeScheduler();

  // These and no others. One that is defined and was created as before goes on undisturbed.
  void SetChecks(const Checks& checks);
  const CheckResult* LastResult(const std::string& key) const;  // the last that was told; null: none
  std::size_t size() const { return entries_.size(); }
  std::uint64_t probes_completed() const { return probes_completed_; }  // that have ended

 private:
  struct Entry;
  void ScheduleProbe(Entry& entry, std::uint64_t delay_ns);
  void StartDueProbes();
  void OnProbeDone(Entry& entry, CheckResult result);

  env::Executor& executor_;
  Prober prober_;
  const ResultCallback on_result_;
  std::size_t free_slots_;  // for more probes
  std::uint64_t probes_completed_ = 0;
  std::map<std::string, std::shared_ptr<Entry>> entries_;
  std::deque<std::weak_ptr<Entry>> due_;
};

}  // namespace quorate::server::consul
