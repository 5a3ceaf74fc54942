#include "monitor/report/metrics.h"

#include <sys/resource.h>
#include <unistd.h>

#include <ctime>
#include <fstream>
#include <string_view>
#include <utility>
#include <vector>

#include "base/limits/log_topics.h"
#include "base/limits/refusals.h"
#include "monitor/metrics/exposition.h"
#include "monitor/report/etcd_metrics.h"
#include "monitor/report/health_metrics.h"

namespace quorate::server {
namespace {

const std::time_t kProcessStart = std::time(nullptr);

void AddGroup(const replica::GroupStatus& status, Exposition* out) {
  const bool leads = status.leadership.role == consensus::Role::kLeader;
  out->Gauge("quorate_is_leader", "1 on the member that leads", leads ? 1 : 0);
  out->Gauge("quorate_has_leader", "1 when this member knows a leader", status.leadership.leader ? 1 : 0);
  out->Gauge("quorate_ballot", "the leadership generation: Raft's term",
             static_cast<double>(status.leadership.ballot.number));
  out->Gauge("quorate_commit_index", "index of the last committed log entry", static_cast<double>(status.commit.value));
  out->Gauge("quorate_applied_index", "index of the last applied log entry", static_cast<double>(status.applied.value));
  out->Gauge("quorate_proposals_pending", "proposals of this member's clients without an answer yet",
             static_cast<double>(status.proposals_pending));
  out->Counter("quorate_proposals_failed_total", "proposals answered with an error or an unknown outcome",
               static_cast<double>(status.proposals_failed));
  out->Gauge("quorate_apply_queue_bytes", "bytes of entries that are committed but not yet applied",
             static_cast<double>(status.apply_queue_bytes));
  out->Gauge("quorate_log_first_index", "the oldest entry that can still be sent to a member that is behind",
             static_cast<double>(status.log_first.value));
  out->Counter("quorate_snapshot_sent_bytes_total", "bytes of snapshots sent to other members",
               static_cast<double>(status.snapshot_bytes_sent));
  out->Counter("quorate_snapshot_sending_seconds_total",
               "time spent sending snapshots, each counted from when the other member began to receive it",
               static_cast<double>(status.snapshot_sending_ns) / 1e9);
  out->Counter("quorate_snapshot_received_bytes_total", "bytes of snapshots received from other members",
               static_cast<double>(status.snapshot_bytes_received));
  out->Counter("quorate_snapshots_installed_total", "snapshots that replaced this member's state",
               static_cast<double>(status.snapshots_installed));
}

void AddPeers(const env::TcpTransportCounters& counters, std::uint64_t dropped, Exposition* out) {
  const auto counter = [out](const char* name, const char* help, std::uint64_t value) {
    out->Counter(name, help, static_cast<double>(value));
  };
  out->Gauge("quorate_peer_links", "members that are currently connected", static_cast<double>(counters.links_open));
  counter("quorate_peer_messages_sent_total", "messages to other members", counters.frames_sent);
  counter("quorate_peer_messages_received_total", "messages from other members", counters.frames_received);
  counter("quorate_peer_sent_bytes_total", "bytes to other members", counters.bytes_sent);
  counter("quorate_peer_received_bytes_total", "bytes from other members", counters.bytes_received);
  counter("quorate_peer_links_lost_total", "established connections to members that were lost", counters.links_lost);
  counter("quorate_peer_bad_messages_total", "peer connections closed because of invalid data after the handshake",
          counters.bad_frames);
  counter("quorate_peer_messages_dropped_total",
          "peer messages dropped as malformed, or as belonging to another version, group or configuration", dropped);
  counter("quorate_peer_refused_by_peers_total", "connections that another member refused", counters.rejected_by_peers);
  std::vector<std::pair<std::string_view, double>> refused;
  for (std::size_t reason = 1; reason < counters.rejected.size(); ++reason) {
    refused.emplace_back(env::PeerRejectionName(static_cast<env::PeerRejection>(reason)),
                         static_cast<double>(counters.rejected[reason]));
  }
  out->Counters("quorate_peer_refused_connections_total", "connections to the peer port that were refused", "reason",
                refused);
}

// `quorate upgrade` reads these.
void AddUpgrade(const MetricsSources& sources, Exposition* out) {
  out->Gauge("quorate_upgrade_level", "the cluster's feature level", sources.machine.feature_level());
  out->Gauge("quorate_upgrade_level_known", "the highest feature level that this member allows",
             sources.feature_level.max_level());
  out->Gauge("quorate_upgrade_incarnation", "rises with each start of this member",
             static_cast<double>(sources.log.incarnation().value));
  if (const auto ns = sources.feature_level.TimeUntilRaiseNs()) {
    out->Gauge("quorate_upgrade_rises_in_seconds", "time until this member would raise the feature level",
               static_cast<double>(*ns) / 1e9);
  }
}

void AddLog(const wal::LogStats& stats, Exposition* out) {
  out->Counter("quorate_log_batches_total", "batches written durably to disk", static_cast<double>(stats.batches));
  out->Counter("quorate_log_syncs_total", "disk syncs of the log", static_cast<double>(stats.syncs));
  out->Counter("quorate_log_written_bytes_total", "bytes written to the log", static_cast<double>(stats.bytes));
  out->Gauge("quorate_log_segments", "log files on disk", static_cast<double>(stats.segments));
}

void AddMachine(coord::Machine& machine, Exposition* out) {
  const coord::Auth& auth = machine.auth();
  out->Gauge("quorate_auth_enabled", "1 if authentication is enabled", auth.enabled() ? 1 : 0);
  out->Gauge("quorate_auth_revision", "rises with every change of users and roles",
             static_cast<double>(auth.revision()));
  out->Gauge("quorate_auth_tokens", "valid simple tokens", static_cast<double>(auth.tokens().size()));
  out->Gauge("quorate_revision", "the keyspace's revision", static_cast<double>(machine.revision()));
  out->Gauge("quorate_compact_revision", "the revision of the last compaction",
             static_cast<double>(machine.compact_revision()));
  out->Gauge("quorate_keyspace_bytes", "keys and values with their retained history",
             static_cast<double>(machine.size_bytes()));
  out->Gauge("quorate_keyspace_in_use_bytes", "live keys and values", static_cast<double>(machine.size_in_use_bytes()));
  out->Gauge("quorate_lock_holders", "tickets that hold a lock", static_cast<double>(machine.locks().holders()));
  out->Gauge("quorate_lock_waiters", "tickets that wait for a lock", static_cast<double>(machine.locks().waiters()));
  out->Gauge("quorate_leases", "active leases", static_cast<double>(machine.lease_count()));
}

void AddKeyspace(const coord::MachineStats& stats, Exposition* out) {
  const auto gauge = [out](const char* name, const char* help, std::uint64_t value) {
    out->Gauge(name, help, static_cast<double>(value));
  };
  const auto counter = [out](const char* name, const char* help, std::uint64_t value) {
    out->Counter(name, help, static_cast<double>(value));
  };
  gauge("quorate_keys", "keys in the index, deleted ones with retained history included", stats.keyspace.keys);
  gauge("quorate_memory_index_bytes", "memory used by the key index", stats.keyspace.index_bytes);
  gauge("quorate_memory_cache_bytes", "memory used by the value cache", stats.keyspace.cache_bytes);
  gauge("quorate_memory_cache_capacity_bytes", "memory limit of the value cache", stats.cache_capacity);
  gauge("quorate_memory_buffered_bytes", "memory used by writes that are not yet durable, and by recent history",
        stats.buffered);
  gauge("quorate_memory_engine_bytes", "memory used by the storage engine for blocks and tables",
        stats.engine.memory_bytes);
  gauge("quorate_keyspace_backlog_bytes", "bytes applied but not yet durable in the keyspace", stats.backlog);
  gauge("quorate_keyspace_disk_bytes", "size of the keyspace's files", stats.engine.disk_bytes);
  gauge("quorate_keyspace_dead_bytes", "size of the compacted records that are still in the files, before compression",
        stats.keyspace.dead_bytes);
  gauge("quorate_compaction_backlog_revisions", "revisions that are compacted but not yet removed",
        stats.keyspace.compaction_backlog);
  counter("quorate_cold_loads_total", "reads that had to go to the disk", stats.keyspace.cold_loads);
  counter("quorate_blocking_reads_total", "records read from disk synchronously, blocking other work",
          stats.keyspace.blocking_reads);
  counter("quorate_keyspace_read_bytes_total", "bytes read from the keyspace's files", stats.engine.read_bytes);
  counter("quorate_keyspace_written_bytes_total", "bytes written to the keyspace's files by batches",
          stats.engine.written_bytes);
  counter("quorate_keyspace_flushes_total", "batches written durably to disk", stats.engine.writes);
  counter("quorate_keyspace_failures_total", "reads and writes of the keyspace that failed", stats.engine.failures);
}

void AddListener(const net::ServerMetrics& metrics, Exposition* out) {
  out->Gauge("quorate_etcd_connections", "client connections open", static_cast<double>(metrics.connections_open));
  out->Gauge("quorate_etcd_calls", "calls open, streams included", static_cast<double>(metrics.calls_open));
  out->Counter("quorate_etcd_calls_total", "calls begun", static_cast<double>(metrics.calls_opened));
  out->Gauge("quorate_etcd_output_bytes",
             "bytes of responses that are being built or are waiting for clients to read them",
             static_cast<double>(metrics.output_bytes));
  out->Counter("quorate_etcd_protocol_errors_total", "connections or calls ended for breaking the protocol",
               static_cast<double>(metrics.protocol_errors));
  out->Counter("quorate_etcd_tls_failures_total", "connections whose TLS handshake failed or did not end in time",
               static_cast<double>(metrics.tls_failures));
}

void AddReactors(const ThreadCounters& reactors, Exposition* out) {
  const std::vector<ThreadCounters::Thread>& threads = reactors.threads();
  const auto each = [&](const char* name, const char* help, const char* type, auto value) {
    out->Head(name, help, type);
    for (const ThreadCounters::Thread& thread : threads)
      out->Sample(name, "reactor=\"" + thread.name + "\"", value(thread));
  };
  out->Gauge("quorate_reactors", "worker threads, not counting the main thread",
             static_cast<double>(threads.size() - 1));
  each("quorate_reactor_busy_ratio", "the share of the last second that the thread ran", "gauge",
       [](const auto& thread) { return thread.utilization; });
  each("quorate_reactor_busy_seconds_total", "CPU time of the thread", "counter",
       [](const auto& thread) { return static_cast<double>(thread.busy_ns) / 1e9; });
  out->Counter("quorate_reactor_stalled_seconds_total", "time in which long steps held up a thread's other work",
               static_cast<double>(reactors.stalled_ns()) / 1e9);
  each("quorate_reactor_connections", "client connections that the thread serves", "gauge",
       [](const auto& thread) { return static_cast<double>(thread.metrics.connections_open); });
}

void AddProcess(Exposition* out) {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  out->Counter("process_cpu_seconds_total", "user and system CPU time",
               seconds(usage.ru_utime) + seconds(usage.ru_stime));
  out->Gauge("process_resident_memory_bytes", "resident memory", static_cast<double>(ResidentBytes()));
  out->Gauge("process_start_time_seconds", "Unix time at which the process started",
             static_cast<double>(kProcessStart));
  std::vector<std::pair<std::string_view, double>> refusals;
  for (const RefusalCount& count : ReadRefusalCounts()) refusals.emplace_back(InfoOf(count.limit).name, count.total);
  out->Counters("quorate_limit_refusals_total",
                "requests and connections that a limit has refused, in all spaces and protocols", "limit", refusals);
  const auto topics = ReadLogTopicCounts();
  out->Counters("quorate_notable_requests_total", "requests that cause a log line, even if the line was suppressed",
                "kind", {topics.begin(), topics.end()});
}

}  // namespace

std::uint64_t ResidentBytes() {
  std::uint64_t total_pages = 0;
  std::uint64_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  return resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::string RenderMetrics(const MetricsSources& sources) {
  Exposition exposition;
  AddGroup(sources.group.status(), &exposition);
  AddPeers(sources.transport.counters(), sources.group.messages_dropped(), &exposition);
  AddUpgrade(sources, &exposition);
  AddLog(sources.log.stats(), &exposition);
  AddMachine(sources.machine, &exposition);
  AddKeyspace(sources.machine.stats(), &exposition);
  if (sources.reactors.has_port()) AddListener(sources.reactors.TotalMetrics(), &exposition);
  AddReactors(sources.reactors, &exposition);
  AddProcess(&exposition);
  sources.recovery.AddMetrics(&exposition);
  if (sources.vitals) AddHealthMetrics(sources.vitals(), &exposition);
  AddEtcdMetrics(sources, &exposition);
  return exposition.Take() + (sources.others ? sources.others() : "");
}

}  // namespace quorate::server
