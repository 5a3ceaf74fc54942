#include "server/services/space_overview.h"

#include <algorithm>
#include <functional>

#include "base/time_units.h"
#include "monitor/metrics/exposition.h"
#include "server/services/space_messages.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {
namespace {

constexpr std::size_t kNamedSpacesMax = 20;
constexpr double kQuotaNearRatio = 0.8;
constexpr std::uint64_t kRefreshIntervalNs = 2 * kSecond;

using ReplicaStats = spaces::Replica::Stats;

struct SpaceMetric {
  const char* name;
  const char* help;
  std::uint64_t (*value)(const ReplicaStats&);
};
constexpr SpaceMetric kSpaceMetrics[] = {
    {"quorate_space_load", "writes and linearizable reads per second",
     [](const ReplicaStats& replica) { return replica.load; }},
    {"quorate_space_size_bytes", "size of the space's keys and their history",
     [](const ReplicaStats& replica) { return replica.size_bytes; }},
    {"quorate_space_is_leader", "1 if this node's replica is the leader of the space",
     [](const ReplicaStats& replica) -> std::uint64_t { return replica.is_leader ? 1 : 0; }},
    {"quorate_space_copies", "1 if this node has a replica of the space",
     [](const ReplicaStats&) -> std::uint64_t { return 1; }},
};

bool HasCaughtUp(const spaces::Replica* replica) {
  const ReplicaStats stats = replica == nullptr ? ReplicaStats() : replica->stats();
  return stats.is_serving && stats.caught_up;
}

// Every replica that is near its quota gets a series, however many there are, so that an alert can name its space.
void AddQuotaSeries(const spaces::ReplicaSet& replicas, bool by_name, Exposition* out) {
  constexpr char kName[] = "quorate_space_quota_used_ratio";
  std::map<std::string, double> ratios{{"_others", 0}};
  for (const auto& [group, replica] : replicas.all()) {
    if (replica->quota_bytes() <= 0) continue;
    const double ratio = static_cast<double>(replica->stats().size_bytes) / static_cast<double>(replica->quota_bytes());
    double& series = ratios[by_name && ratio >= kQuotaNearRatio ? replica->spec().name : "_others"];
    series = std::max(series, ratio);
  }
  out->Head(kName, "share of its quota that a space uses; a space below 0.8 counts only towards the maximum in _others",
            "gauge");
  for (const auto& [name, ratio] : ratios) out->Sample(kName, "space=\"" + name + "\"", ratio);
}

void AddSiteMetrics(spaces::SpaceManager& manager, Exposition* out) {
  out->Counter("quorate_leader_placements_total", "leadership transfers to a preferred zone or away from a tie-breaker",
               manager.leader_placer().transfers());
  out->Gauge("quorate_leaders_misplaced", "spaces that this node leads although they prefer another voter",
             static_cast<double>(manager.leader_placer().misplaced()));
  constexpr char kReads[] = "quorate_bounded_reads_total";
  const host::BoundedReadCounts& reads = *manager.context().options.host.bounded_reads;
  out->Head(kReads, "reads with a bound on their staleness, by whether they had to wait for the leader", "counter");
  out->Sample(kReads, "waited=\"false\"", static_cast<double>(reads.local.load()));
  out->Sample(kReads, "waited=\"true\"", static_cast<double>(reads.after_barrier.load()));
  std::uint64_t staleness_ns = 0, unknown = 0;
  const auto add = [&](GroupId group) {
    const std::optional<std::uint64_t> known_ns = manager.standby_monitor().StalenessNs(group);
    staleness_ns = std::max(staleness_ns, known_ns.value_or(0));
    unknown += known_ns ? 0 : 1;
  };
  if (manager.standby_monitor().is_standby()) {
    add(coord::kSystemGroup);
    for (const auto& [group, space] : manager.context().table().all()) {
      if (space.phase == coord::Space::Phase::kServing) add(group);
    }
  }
  out->Gauge("quorate_standby_staleness_seconds", "on a standby, how far behind its most stale replica may be",
             static_cast<double>(staleness_ns) / kSecond);
  out->Gauge("quorate_standby_spaces_unconfirmed", "on a standby, spaces whose replica is missing or of unknown age",
             static_cast<double>(unknown));
}

}  // namespace

std::string SpaceOverview::Metrics(bool by_name) const {
  const coord::SpaceTable& table = manager_.context().table();
  std::vector<ReplicaStats> replicas;
  for (const auto& [group, replica] : manager_.replicas().all()) replicas.push_back(replica->stats());
  const auto count = [&](bool spaces::ReplicaReport::*flag) {
    return static_cast<double>(std::ranges::count_if(replicas, flag));
  };
  const spaces::Nodes nodes = manager_.repairer().nodes();
  double moving = 0, without_majority = 0, behind = 0, dependent = 0;
  for (const auto& [group, space] : table.all()) {
    if (space.phase != coord::Space::Phase::kServing) continue;
    moving += space.moving() ? 1 : 0;
    const bool has_majority = spaces::IsMajorityReachable(space.voters, nodes);
    without_majority += has_majority ? 0 : 1;
    if (!has_majority || !coord::ReplicaOnNode(manager_.context().self, space.desired)) continue;
    behind += HasCaughtUp(manager_.replicas().Find(group)) ? 0 : 1;
    dependent += space.voters.size() < 3 ? 1 : 0;
  }
  Exposition out;
  out.Gauge("quorate_spaces", "spaces in the cluster, not counting default", static_cast<double>(table.all().size()));
  out.Gauge("quorate_spaces_moving", "spaces whose replicas are being moved", moving);
  out.Gauge("quorate_spaces_without_majority", "spaces for which this node cannot reach a majority of the replicas",
            without_majority);
  out.Gauge("quorate_spaces_asleep", "replicas on this node that are quiesced because they are idle",
            count(&ReplicaStats::quiesced));
  out.Gauge("quorate_spaces_alarmed", "replicas on this node that have an active alarm", count(&ReplicaStats::alarmed));
  out.Counter("quorate_spaces_link_congestions_total",
              "times that spaces held back entries and snapshots because a peer link had a long queue",
              static_cast<double>(manager_.context().router.congestions()));
  out.Counter("quorate_spaces_messages_dropped_total",
              "peer messages for spaces that were dropped because too many bytes waited for the log's disk",
              static_cast<double>(manager_.replicas().dropped_frames()));
  out.Gauge("quorate_upgrade_spaces_behind", "spaces whose replica on this node has not caught up", behind);
  out.Gauge("quorate_upgrade_spaces_depending", "spaces that are unavailable while this node is down", dependent);
  AddQuotaSeries(manager_.replicas(), by_name, &out);
  AddSiteMetrics(manager_, &out);
  if (replicas.empty()) return out.Take();

  std::ranges::stable_sort(replicas, std::greater(),
                           [](const ReplicaStats& replica) { return std::pair(replica.load, replica.size_bytes); });
  for (const SpaceMetric& metric : kSpaceMetrics) {
    std::map<std::string, std::uint64_t> sums;
    for (std::size_t i = 0; i < replicas.size(); ++i) {
      const bool named = by_name && i < kNamedSpacesMax;
      sums[named ? manager_.replicas().Find(replicas[i].group)->spec().name : "_others"] += metric.value(replicas[i]);
    }
    out.Head(metric.name, metric.help, "gauge");
    for (const auto& [name, sum] : sums) out.Sample(metric.name, "space=\"" + name + "\"", static_cast<double>(sum));
  }
  return out.Take();
}

const health::Findings& SpaceOverview::Findings() {
  const spaces::SpaceContext& context = manager_.context();
  if (context.now_ns() < last_refresh_ns_ + kRefreshIntervalNs) return findings_;
  if (context.now_ns() > last_refresh_ns_ + 2 * kRefreshIntervalNs) findings_.clear();  // Too old to show.
  last_refresh_ns_ = context.now_ns();
  manager_.status_collector().Collect({}, [this, &context](const spaces::Reports& reports) {
    const v1::ListSpacesResponse list = MakeSpaceList(context.table(), manager_.repairer().nodes(), reports);
    findings_ = CheckSpaces(list, NsToMs(context.node.clock.WallNs()));
    std::ranges::move(CheckZones(list, /*include_default=*/true), std::back_inserter(findings_));
  });
  return findings_;
}

}  // namespace quorate::server
