#include "server/zookeeper/monitor_metrics.h"

#include <sys/resource.h>

#include <cstdlib>
#include <numeric>

#include "base/time_units.h"
#include "env/posix/sync_times.h"
#include "monitor/metrics/exposition.h"
#include "monitor/report/metrics.h"
#include "node/process/descriptors.h"
#include "node/process/memory_limit.h"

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
  out->metrics.push_back(
      {"avg_latency", "Average latency of ZooKeeper requests, in ms.", AverageMs(traffic.latency_ns)});
  out->Gauge("max_latency", "Maximum latency of ZooKeeper requests, in ms.", NsToMs(traffic.latency_ns.max));
  out->Gauge("min_latency", "Minimum latency of ZooKeeper requests, in ms.", NsToMs(traffic.latency_ns.min));
  out->Gauge("packets_received", "Packets received from ZooKeeper clients.", traffic.received);
  out->Gauge("packets_sent", "Packets sent to ZooKeeper clients.", traffic.sent);
  out->Gauge("num_alive_connections", "Open ZooKeeper client connections.", load.connections);
  out->Gauge("outstanding_requests", "ZooKeeper requests that are waiting for a response.", load.outstanding);
  out->Gauge("auth_failed_count", "Failed authentications of ZooKeeper clients.", traffic.auth_failures);
  out->Gauge("last_client_response_size", "Size of the last response, in bytes.", traffic.response_bytes.last);
  out->Gauge("min_client_response_size", "Size of the smallest response, in bytes.", traffic.response_bytes.min);
  out->Gauge("max_client_response_size", "Size of the largest response, in bytes.", traffic.response_bytes.max);
  out->Counter("response_bytes", "Total size of all responses, in bytes.", traffic.response_bytes.sum);
  out->Counter("bytes_received_count", "Bytes from ZooKeeper's clients.", traffic.bytes_received);
  out->Counter("connection_request_count", "Connections opened by ZooKeeper clients.", traffic.connections);
  out->Counter("connection_rejected", "Connections rejected because of a limit.", traffic.connections_refused);
  out->Counter("connection_revalidate_count", "Sessions that were resumed on a new connection.",
               traffic.sessions_resumed);
}

void AddEnsemble(const ServerInfo& info, MetricList* out) {
  out->Gauge("quorum_size", "Members that vote.", CountVoters(info.ensemble().CurrentServers().lines));
  if (info.State() != "leader") return;
  const ServerInfo::Followers followers = info.CountFollowers();
  out->Gauge("learners", "Members that are connected to this leader.", followers.connected);
  out->Gauge("synced_followers", "Voting followers that have caught up.", followers.voting);
  out->Gauge("synced_non_voting_followers", "Followers that are about to become voters.", followers.not_yet_voting);
  out->Gauge("synced_observers", "Observers that have caught up.", followers.observers.size());
  out->Gauge("pending_syncs", "Always 0: a sync waits on the member that received it, not on the leader.", 0);
  out->Gauge("leader_uptime", "Time since this member became the leader, in ms.",
             NsToMs(info.ensemble().LeaderUptimeNs()));
}

std::vector<Metric> CollectMetrics(const ServerInfo& info) {
  MetricList out;
  AddTraffic(info, &out);
  out.Gauge("uptime", "Uptime of the ZooKeeper port, in ms.", info.uptime_ms());
  out.Gauge("znode_count", "Znodes, as ZooKeeper counts them.", info.ZnodeCount());
  out.Gauge("watch_count", "Znode watches on this member.",
            info.watches().data.size() + info.watches().children.size());
  out.Gauge("ephemerals_count", "Ephemeral znodes.", info.tree().ephemerals().size());
  out.Gauge("approximate_data_size", "Bytes of all znodes.", info.tree().bytes());
  out.Gauge("global_sessions", "ZooKeeper's sessions in the cluster.", info.tree().sessions().size());
  out.Gauge("local_sessions", "Always 0: every session that can write is global.", 0);
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  out.Gauge("open_file_descriptor_count", "Open file descriptors.", OpenFiles());
  out.Gauge("max_file_descriptor_count", "Maximum number of open file descriptors.", limit.rlim_cur);
  if (!info.ensemble().IsStandalone()) AddEnsemble(info, &out);
  return std::move(out.metrics);
}

// `mntr` prints these after the summaries.
std::vector<Metric> CollectTrailingMetrics(const ServerInfo& info) {
  MetricList out;
  out.Counter("looking_count", "Times that this member began to look for a leader.",
              info.ensemble().IsStandalone() ? 0 : info.elections().started());
  const QuotaMonitor& quota = info.quota();
  if (quota.quota_bytes() != 0 || quota.IsAlarmActive()) {
    out.Gauge("data_quota_bytes", "The size quota. Without one, the data_quota series are absent.",
              quota.quota_bytes());
    out.Gauge("data_quota_exceeded", "1 while the NOSPACE alarm refuses writes.", quota.IsAlarmActive() ? 1 : 0);
    out.Counter("data_quota_refused_writes", "ZooKeeper writes that the NOSPACE alarm refused.",
                info.traffic().over_quota_bytes.count);
    out.Gauge("data_quota_used_bytes", "Bytes that count against the size quota.", quota.used_bytes());
  }
  return std::move(out.metrics);
}

SampleStats TotalsOf(const TimeHistogram& times) {
  return {.count = std::accumulate(times.counts().begin(), times.counts().end(), std::uint64_t{0}),
          .sum = SecondsToNs(times.sum_seconds())};
}

std::vector<LatencySummary> CollectSummaries(const ServerInfo& info) {
  // A standalone ZooKeeper holds no elections.
  const SampleStats elections = info.ensemble().IsStandalone() ? SampleStats() : info.elections().durations_ns();
  return {{"readlatency", "Latency of ZooKeeper reads, in ms.", info.traffic().read_ns},
          {"updatelatency", "Latency of ZooKeeper writes, in ms.", info.traffic().write_ns},
          {"fsynctime", "Duration of log syncs, in ms.", TotalsOf(env::ReadSyncTimes()), false},
          {"election_time", "Time without a leader in each election, in ms, to the nearest 100.", elections},
          {"snapshottime", "Duration of keyspace flushes, which take the place of snapshots, in ms.",
           TotalsOf(info.machine_stats().engine.write_times), false}};
}

// The alert in ZooKeeper's manual divides these two, to warn before the server runs out of memory.
void AddHeapMetrics(Exposition* out) {
  out->Head("jvm_memory_bytes_used", "Resident memory, in place of the JVM's heap.", "gauge");
  out->Sample("jvm_memory_bytes_used", "area=\"heap\"", static_cast<double>(ResidentBytes()));
  out->Head("jvm_memory_bytes_max", "The memory limit of the control group, or else the machine's memory.", "gauge");
  out->Sample("jvm_memory_bytes_max", "area=\"heap\"", static_cast<double>(MemoryLimitBytes()));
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
      fields.emplace_back("min_" + summary.name, std::to_string(NsToMs(summary.ns.min)));
      fields.emplace_back("max_" + summary.name, std::to_string(NsToMs(summary.ns.max)));
    }
    fields.emplace_back("cnt_" + summary.name, std::to_string(summary.ns.count));
    fields.emplace_back("sum_" + summary.name, std::to_string(NsToMs(summary.ns.sum)));
  }
  for (const Metric& metric : CollectTrailingMetrics(info)) fields.emplace_back(metric.name, metric.value);
  return fields;
}

std::string PrometheusText(const ServerInfo& info) {
  Exposition out;
  for (const std::vector<Metric>& metrics : {CollectMetrics(info), CollectTrailingMetrics(info)}) {
    for (const Metric& metric : metrics) {
      out.Head(metric.name, metric.help, metric.type);
      out.Sample(metric.name, "", std::strtod(metric.value.c_str(), nullptr));
    }
  }
  for (const LatencySummary& summary : CollectSummaries(info)) {
    out.Head(summary.name, summary.help, "summary");
    out.Sample(summary.name + "_count", "", static_cast<double>(summary.ns.count));
    out.Sample(summary.name + "_sum", "", static_cast<double>(summary.ns.sum) / kMillisecond);
  }
  AddHeapMetrics(&out);
  return out.Take();
}

}  // namespace quorate::server::zookeeper
