#include "server/zookeeper/monitor_metrics.h"

#include <sys/resource.h>

#include <cstdlib>
#include <numeric>

#include "env/posix/sync_times.h"
#include "monitor/metrics/exposition.h"
#include "node/process/descriptors.h"

namespace quorate::server::zookeeper {
namespace {

using frontend::zookeeper::SampleStats;

struct Metric {
  std::string name;
  std::string_view help;
  std::string value;
  std::string_view type = "gauge";
};
struct LatencySummary {
  std::string name;
  std::string_view help;
  SampleStats ns;
  bool has_min_max = true;
};

class MetricList {
 public:
  void Gauge(const char* name, const char* help, std::uint64_t value) {
    metrics.push_back({name, help, std::to_string(value)});
  }
  void Counter(const char* name, const char* help, std::uint64_t value) {
    metrics.push_back({name, help, std::to_string(value), "counter"});
  }
  std::vector<Metric> metrics;
};

void AddTraffic(const ServerInfo& info, MetricList* out) {
  const frontend::zookeeper::PortStats& traffic = info.traffic();
  const ServerInfo::Load load = info.CountLoad();
  out->metrics.push_back({"avg_latency", "Of ZooKeeper's requests, in ms.", AverageMs(traffic.latency_ns)});
  out->Gauge("max_latency", "Of the slowest, in ms.", WholeMs(traffic.latency_ns.max));
  out->Gauge("min_latency", "Of the fastest, in ms.", WholeMs(traffic.latency_ns.min));
  out->Gauge("packets_received", "Frames from ZooKeeper's clients.", traffic.received);
  out->Gauge("packets_sent", "Frames to them.", traffic.sent);
  out->Gauge("num_alive_connections", "Their open connections.", load.connections);
  out->Gauge("outstanding_requests", "Their requests that wait for an answer.", load.outstanding);
  out->Gauge("auth_failed_count", "Their authentications that failed.", traffic.auth_failures);
  out->Gauge("last_client_response_size", "Bytes of the last answer.", traffic.response_bytes.last);
  out->Gauge("min_client_response_size", "Bytes of the smallest answer.", traffic.response_bytes.min);
  out->Gauge("max_client_response_size", "Bytes of the largest answer.", traffic.response_bytes.max);
  out->Counter("response_bytes", "Bytes of all answers.", traffic.response_bytes.sum);
  out->Counter("bytes_received_count", "Bytes from ZooKeeper's clients.", traffic.bytes_received);
  out->Counter("connection_request_count", "Connections that they made.", traffic.connections);
  out->Counter("connection_rejected", "Connections over a limit.", traffic.connections_refused);
  out->Counter("connection_revalidate_count", "Sessions that were taken up again.", traffic.sessions_resumed);
}

void AddEnsemble(const ServerInfo& info, MetricList* out) {
  out->Gauge("quorum_size", "Members that vote.", CountVoters(info.ensemble().CurrentServers().lines));
  if (info.State() != "leader") return;
  const ServerInfo::Followers followers = info.CountFollowers();
  out->Gauge("learners", "Members that are linked to this leader.", followers.connected);
  out->Gauge("synced_followers", "Voters among them that have caught up.", followers.voting);
  out->Gauge("synced_non_voting_followers", "Those that are about to vote.", followers.not_yet_voting);
  out->Gauge("synced_observers", "Observers that have caught up.", followers.observers.size());
  out->Gauge("pending_syncs", "Syncs queued behind proposals: a sync waits where it was asked for.", 0);
  out->Gauge("leader_uptime", "For how long this member has led, in ms.", WholeMs(info.ensemble().LeaderUptimeNs()));
}

std::vector<Metric> CollectMetrics(const ServerInfo& info) {
  MetricList out;
  AddTraffic(info, &out);
  out.Gauge("uptime", "Of ZooKeeper's port, in ms.", info.uptime_ms());
  out.Gauge("znode_count", "Znodes, as ZooKeeper counts them.", info.ZnodeCount());
  out.Gauge("watch_count", "Watches of znodes here.", info.watches().data.size() + info.watches().children.size());
  out.Gauge("ephemerals_count", "Ephemeral znodes.", info.tree().ephemerals().size());
  out.Gauge("approximate_data_size", "Bytes of all znodes.", info.tree().bytes());
  out.Gauge("global_sessions", "ZooKeeper's sessions in the cluster.", info.tree().sessions().size());
  out.Gauge("local_sessions", "Every session that can write is the cluster's.", 0);
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  out.Gauge("open_file_descriptor_count", "Open file descriptors.", OpenFiles());
  out.Gauge("max_file_descriptor_count", "How many there may be.", limit.rlim_cur);
  if (!info.ensemble().IsStandalone()) AddEnsemble(info, &out);
  return std::move(out.metrics);
}

std::vector<LatencySummary> CollectSummaries(const ServerInfo& info) {
  const TimeHistogram times = env::ReadSyncTimes();
  const SampleStats syncs{.count = std::accumulate(times.counts().begin(), times.counts().end(), std::uint64_t{0}),
                          .sum = static_cast<std::uint64_t>(times.sum_seconds() * 1e9)};
  return {{"readlatency", "Of ZooKeeper's reads, in ms.", info.traffic().read_ns},
          {"updatelatency", "Of ZooKeeper's writes, in ms.", info.traffic().write_ns},
          {"fsynctime", "Of the syncs of the log, in ms.", syncs, false}};
}

}  // namespace

Fields MonitorStrings(const ServerInfo& info) {
  const std::string state(info.State());
  Fields fields{{"version", info.version()}, {"server_state", state}};
  if (state == "standalone" || info.read_only()) return fields;
  const std::string peer_state = state == "leader" ? "leading" : state == "observer" ? "observing" : "following";
  fields.emplace_back("peer_state", info.cluster().leader ? peer_state + " - broadcast" : "looking");
  return fields;
}

Fields MonitorNumbers(const ServerInfo& info) {
  Fields fields;
  for (const Metric& metric : CollectMetrics(info)) fields.emplace_back(metric.name, metric.value);
  for (const LatencySummary& summary : CollectSummaries(info)) {
    fields.emplace_back("avg_" + summary.name, AverageMs(summary.ns));
    if (summary.has_min_max) {
      fields.emplace_back("min_" + summary.name, std::to_string(WholeMs(summary.ns.min)));
      fields.emplace_back("max_" + summary.name, std::to_string(WholeMs(summary.ns.max)));
    }
    fields.emplace_back("cnt_" + summary.name, std::to_string(summary.ns.count));
    fields.emplace_back("sum_" + summary.name, std::to_string(WholeMs(summary.ns.sum)));
  }
  return fields;
}

std::string PrometheusText(const ServerInfo& info) {
  Exposition out;
  for (const Metric& metric : CollectMetrics(info)) {
    out.Head(metric.name, metric.help, metric.type);
    out.Sample(metric.name, "", std::strtod(metric.value.c_str(), nullptr));
  }
  for (const LatencySummary& summary : CollectSummaries(info)) {
    out.Head(summary.name, summary.help, "summary");
    out.Sample(summary.name + "_count", "", static_cast<double>(summary.ns.count));
    out.Sample(summary.name + "_sum", "", static_cast<double>(summary.ns.sum) / 1e6);
  }
  return out.Take();
}

}  // namespace quorate::server::zookeeper
