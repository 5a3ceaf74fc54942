#include "sim/workloads/sites/bounded_reads.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/probe.h"
#include "base/time_units.h"
#include "sim/checkers/space_monitors.h"
#include "sim/core/history.h"

namespace quorate::sim {
namespace {

constexpr char kFreshKey[] = "F/fresh";  // Sorts before the keys that other workloads delete.

}  // namespace

// A request is also sent to a paused member, which finds it when it resumes.
void BoundedReads::Step() {
  if (stopped_) return;
  cluster_.scheduler().After(random_.Below(40 * kMillisecond), kSimulator, [this] { Step(); });
  GroupId group = coord::kSystemGroup;
  if (random_.Chance(500)) {
    for (const auto& [id, space] : cluster_.monitor().spaces().all()) {
      if (space.serving() && space.row.name == "s1") group = id;
    }
  }
  Member& member = *random_.Pick(cluster_.members());
  if (!member.running()) return;
  if (random_.Chance(300)) return member.executor().Post([this, &member, group] { Write(member, group); });
  const std::uint64_t bound_ns = random_.Pick(std::vector{150 * kMillisecond, 400 * kMillisecond, 2 * kSecond});
  member.executor().Post([this, &member, group, bound_ns] { Read(member, group, bound_ns); });
}

void BoundedReads::Write(Member& member, GroupId group) {
  const coord::Command put{{}, coord::PutRequest{kFreshKey, Bytes("now")}};
  member.backend(group).Propose(
      member.Within(kSecond), coord::Command(put), [this, group](const Result<coord::CommandOutcome>& outcome) {
        if (!outcome.ok() || !outcome->status.ok()) return;
        std::map<std::uint64_t, Revision>& times = acknowledged_[group];
        const Revision highest = std::max(outcome->revision, times.empty() ? 0 : times.rbegin()->second);
        times[cluster_.scheduler().now()] = highest;
      });
}

void BoundedReads::Read(Member& member, GroupId group, std::uint64_t bound_ns) {
  const std::uint64_t received_ns = cluster_.scheduler().now();
  const std::map<std::uint64_t, Revision>& times = acknowledged_[group];
  const auto too_recent = times.lower_bound(received_ns - std::min(received_ns, bound_ns));
  const Revision required = too_recent == times.begin() ? 0 : std::prev(too_recent)->second;
  const Revision newest = times.empty() ? 0 : times.rbegin()->second;
  const auto check = [=, this, id = member.id()](const Result<coord::Answer>& answer) {
    if (!answer.ok()) return;
    if (answer->revision < newest) QUORATE_PROBE(sim_bounded_read_is_stale);
    if (answer->revision >= required) return;
    cluster_.monitor().spaces().MonitorFor(group).Report(
        "staleness", Numbered("member ", id.value) + Numbered(" answered a read with a bound of ", NsToMs(bound_ns)) +
                         Numbered(" ms at revision ", answer->revision) + Numbered(", but revision ", required) +
                         " was acknowledged before that");
  };
  coord::RequestContext context = member.Within(kSecond);
  context.max_staleness_ns = bound_ns;
  coord::Backend& backend = member.backend(group);
  backend.ReadBarrier(context, [&backend, context, check](const Status& barrier) {
    if (barrier.ok()) backend.Read(context, coord::RangeQuery{{kFreshKey, {}}, {}}, check);
  });
}

}  // namespace quorate::sim
