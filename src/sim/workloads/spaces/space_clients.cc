#include "sim/workloads/spaces/space_clients.h"

#include "base/time_units.h"
#include "sim/checkers/space_monitors.h"

namespace quorate::sim {

SpaceClients::SpaceClients(std::uint64_t seed, GroupId group, Cluster& cluster)
    : group_(group),
      cluster_(cluster),
      monitor_(cluster.monitor().spaces().MonitorFor(group)),
      random_(SeededRandom::ForPurpose(seed, "tenant", group.value)),
      workload_({.seed = random_.Next(),
                 .space = group,
                 .clients = 3,
                 .keys = 2,
                 .think_max_ns = (kSecond / 8) << random_.Below(8)},
                cluster) {
  workload_.Start();
}

void SpaceClients::Stop() {
  stopped_ = true;
  workload_.Stop();
}

void SpaceClients::Tick() {
  Member& member = *random_.Pick(cluster_.WithStanding(Standing::kMember));
  if (!member.running()) return;
  member.executor().Post([this, &member] {
    if (!watching()) StartWatch(member);
    if (stopped_ || !random_.Chance(100)) return;
    const coord::LeaseGrantRequest grant{static_cast<std::int64_t>(random_.Between(1, 1 << 30)), 3};
    member.backend(group_).Propose(member.Within(kSecond), {{}, grant}, [](const auto&) {});
  });
}

void SpaceClients::StartWatch(Member& member) {
  watcher_ = &member;
  process_ = member.process();
  handle_ = member.backend(group_).Watch({}, watch_, this, [this](const Result<Revision>& created) {
    if (!created.ok()) watcher_ = nullptr;
  });
}

void SpaceClients::OnEvents(std::int64_t, Revision revision, std::vector<coord::WatchEvent> events) {
  if (revision > monitor_.model().revision())
    return monitor_.Report("watch", "a watch received events of a revision that the space never reached");
  monitor_.OnEvents(watcher_->id(), watch_, watch_.start_revision, revision, events);
  watch_.start_revision = revision + 1;
}

void SpaceClients::OnCompacted(std::int64_t, Revision) {
  watcher_ = nullptr;
  if (cluster_.monitor().spaces().all().at(group_).serving())
    monitor_.Report("watch", "a watch was cancelled although nothing was compacted");
}

void SpaceClients::EndWatch(bool expect_all_events) {
  if (expect_all_events && watch_.start_revision <= monitor_.model().revision()) {
    monitor_.Report(
        "watch", "after the workload stopped, a watch still lacks revision " + std::to_string(watch_.start_revision));
  }
  if (watching()) watcher_->backend(group_).CancelWatch(handle_);
  watcher_ = nullptr;
}

}  // namespace quorate::sim
