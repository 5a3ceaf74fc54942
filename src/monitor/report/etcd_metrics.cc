#include "monitor/report/etcd_metrics.h"

#include <google/protobuf/descriptor.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <numeric>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/etcd_version.h"
#include "base/hex.h"
#include "base/version.h"
#include "env/posix/sync_times.h"
#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/http/http_endpoints.h"
#include "node/process/descriptors.h"
#include "requests/request_counters.h"

namespace quorate::server {
namespace {

class Numbers {
 public:
  explicit Numbers(Exposition* out) : out_(*out) {}
  template <class Value>
  void Gauge(const char* name, const char* help, Value value) {
    out_.Gauge(name, help, static_cast<double>(value));
  }
  template <class Value>
  void Counter(const char* name, const char* help, Value value) {
    out_.Counter(name, help, static_cast<double>(value));
  }

 private:
  Exposition& out_;
};

// `name`="hexadecimal id", as etcd's labels say members.
std::string LabelOf(const char* name, ReplicaId id) {
  return std::string(name).append("=\"").append(Hex(id.value)).append("\"");
}

void AddLeader(bool has_leader, bool is_leader, Exposition* out) {
  out->Gauge("etcd_server_has_leader", "Whether a leader is known: 1 is yes.", has_leader ? 1 : 0);
  out->Gauge("etcd_server_is_leader", "Whether this member leads: 1 is yes.", is_leader ? 1 : 0);
}

void AddLeaderChanges(std::uint64_t changes, Exposition* out) {
  Numbers(out).Counter("etcd_server_leader_changes_seen_total", "Leader changes that this member has seen.", changes);
}

void AddConsensus(const replica::GroupStatus& status, Exposition* out) {
  AddLeader(status.leadership.leader.has_value(), status.leadership.role == consensus::Role::kLeader, out);
  Numbers numbers(out);
  numbers.Gauge("etcd_server_proposals_committed_total", "Committed proposals.", status.commit.value);
  numbers.Gauge("etcd_server_proposals_applied_total", "Applied proposals.", status.applied.value);
  numbers.Gauge("etcd_server_proposals_pending", "Proposals without an answer yet.", status.proposals_pending);
  numbers.Counter("etcd_server_proposals_failed_total", "Proposals that failed.", status.proposals_failed);
  numbers.Counter("etcd_server_slow_apply_total", "Log entries that took over 100 ms to apply.", status.slow_applies);
  numbers.Counter("etcd_server_slow_read_indexes_total", "Read index requests without an answer after 500 ms.",
                  status.slow_read_rounds);
  numbers.Counter("etcd_server_read_indexes_failed_total", "Linearizable reads that got no read index in time.",
                  status.read_barriers_failed);
  numbers.Gauge("etcd_server_snapshot_apply_in_progress_total", "Whether a snapshot is being installed: 1 is yes.",
                status.installing);
}

void AddIdAndQuota(ReplicaId self, std::int64_t quota_bytes, Exposition* out) {
  out->Head("etcd_server_id", "The id of this member, in the label server_id.", "gauge");
  out->Sample("etcd_server_id", LabelOf("server_id", self), 1);
  if (quota_bytes > 0)
    Numbers(out).Gauge("etcd_server_quota_backend_bytes", "The quota of the keyspace, in bytes.", quota_bytes);
}

void AddServer(const MetricsSources& sources, Exposition* out) {
  AddConsensus(sources.group.status(), out);
  AddLeaderChanges(sources.leaders(), out);
  AddIdAndQuota(sources.self, sources.quota_bytes, out);
  Numbers numbers(out);
  const std::vector<ReplicaId>& learners = sources.group.membership().learners;
  numbers.Gauge("etcd_server_is_learner", "Whether this member is a learner: 1 is yes.",
                std::count(learners.begin(), learners.end(), sources.self));
  const frontend::etcd::HealthAnswers& health = sources.frontend.health_answers();
  numbers.Counter("etcd_server_health_success", "Successful /health checks.", health.healthy);
  numbers.Counter("etcd_server_health_failures", "Failed /health checks.", health.unhealthy);
}

// As /version says them; of the cluster's, etcd's metric has the first two numbers.
void AddVersions(const std::string& etcd_version, Exposition* out) {
  const auto version = [out](const std::string& whose, const std::string& value) {
    const std::string name = "etcd_" + whose + "_version";
    out->Head(name, "The etcd version reported to clients, in the label. Always 1.", "gauge");
    out->Sample(name, whose + "_version=\"" + value + "\"", 1);
  };
  version("server", etcd_version);
  version("cluster", MajorAndMinor(etcd_version));
}

void AddBuild(Exposition* out) {
  out->Head("quorate_build_info", "The version and commit of this build, in the labels. Always 1.", "gauge");
  out->Sample("quorate_build_info",
              "version=\"" + std::string(Version()) + "\",commit=\"" + std::string(Commit()) + "\"", 1);
}

void AddSize(std::uint64_t bytes, Exposition* out) {
  Numbers numbers(out);
  constexpr const char* kSize = "The size that the quota counts, in bytes.";
  numbers.Gauge("etcd_mvcc_db_total_size_in_bytes", kSize, bytes);
  numbers.Gauge("etcd_debugging_mvcc_db_total_size_in_bytes", kSize, bytes);
  numbers.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", kSize, bytes);
}

void AddOperations(const coord::MachineStats& stats, Exposition* out) {
  Numbers numbers(out);
  const coord::OperationCounts& counts = stats.operations;
  const std::uint64_t ranges = counts.ranges + stats.keyspace.pins_added;
  numbers.Counter("etcd_mvcc_range_total", "Ranges read outside transactions.", ranges);
  numbers.Counter("etcd_debugging_mvcc_range_total", "Ranges read outside transactions.", ranges);
  numbers.Counter("etcd_mvcc_txn_total", "Transactions read or applied.", counts.txns);
  numbers.Gauge("etcd_mvcc_db_open_read_transactions", "Long ranges that have pinned their revision.",
                stats.keyspace.pins);
  numbers.Gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Bytes of the keys and values written.",
                stats.keyspace.put_bytes);
  numbers.Counter("etcd_debugging_mvcc_db_compaction_keys_total", "Records that compaction has removed.",
                  stats.keyspace.records_compacted);
  numbers.Counter("etcd_debugging_lease_granted_total", "Leases granted.", counts.leases_granted);
  numbers.Counter("etcd_debugging_lease_renewed_total", "Lease renewals. Every member counts them.",
                  counts.leases_renewed);
  numbers.Counter("etcd_debugging_lease_revoked_total", "Leases revoked or expired.",
                  counts.leases_revoked + counts.leases_expired);
  numbers.Counter("etcd_debugging_server_lease_expired_total", "Leases expired. Every member counts them.",
                  counts.leases_expired);
  numbers.Counter("etcd_debugging_mvcc_events_total", "Events delivered to watches.", stats.watches.events_sent);
  numbers.Gauge("etcd_debugging_mvcc_pending_events_total", "Events applied and not yet dispatched to watches.",
                stats.watches.events_pending);
  numbers.Gauge("etcd_debugging_mvcc_slow_watcher_total", "Watches that read from history or wait for their client.",
                stats.watches.slow_watches);
}

void AddMvcc(coord::Machine& machine, Exposition* out) {
  AddSize(machine.size_bytes(), out);
  Numbers numbers(out);
  const coord::MachineStats stats = machine.stats();
  numbers.Gauge("etcd_debugging_mvcc_keys_total", "Number of live keys.", stats.keyspace.live_keys);
  numbers.Counter("etcd_mvcc_put_total", "Keys written.", stats.keyspace.puts);
  numbers.Counter("etcd_mvcc_delete_total", "Keys deleted.", stats.keyspace.deletes);
  numbers.Gauge("etcd_debugging_mvcc_current_revision", "The keyspace's revision.", machine.revision());
  numbers.Gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction.",
                machine.compact_revision());
  numbers.Gauge("etcd_debugging_mvcc_watcher_total", "Watches.", machine.watches().size());
  numbers.Gauge("etcd_debugging_auth_revision", "The revision of the users and roles.", machine.auth().revision());
  AddOperations(stats, out);
}

void AddPeers(const MetricsSources& sources, Exposition* out) {
  const std::map<ReplicaId, env::TcpPeerState> peers = sources.transport.peers();
  if (peers.empty()) return;
  out->Head("etcd_network_active_peers", "Whether there is a link to the member: 1 is yes.", "gauge");
  for (const auto& [id, peer] : peers) {
    out->Sample("etcd_network_active_peers", LabelOf("Local", sources.self) + "," + LabelOf("Remote", id),
                peer.linked ? 1 : 0);
  }
  out->Head("etcd_network_peer_sent_failures_total", "Times that the member could not be reached or its link was lost.",
            "counter");
  for (const auto& [id, peer] : peers) {
    out->Sample("etcd_network_peer_sent_failures_total", LabelOf("To", id), static_cast<double>(peer.failures));
  }
  out->Head("etcd_network_peer_round_trip_time_seconds", "Round-trip time to the member.", "histogram");
  for (const auto& [id, times] : sources.peer_times.times()) {
    out->Samples("etcd_network_peer_round_trip_time_seconds", LabelOf("To", id), times);
  }
}

void AddDiskAndNetwork(const MetricsSources& sources, Exposition* out) {
  out->Histogram("etcd_disk_wal_fsync_duration_seconds", "How long the syncs of the log took.", env::ReadSyncTimes());
  out->Histogram("etcd_disk_backend_commit_duration_seconds",
                 "How long it took to make batches durable in the keyspace's files.",
                 sources.machine.stats().engine.write_times);
  Numbers numbers(out);
  numbers.Gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the log.", sources.log.stats().bytes);
  const env::TcpTransportCounters peers = sources.transport.counters();
  numbers.Counter("etcd_network_peer_sent_bytes_total", "Bytes to other members.", peers.bytes_sent);
  numbers.Counter("etcd_network_peer_received_bytes_total", "Bytes from other members.", peers.bytes_received);
  if (!sources.reactors.has_port()) return;
  const net::TransportBytes clients = sources.reactors.TotalMetrics().bytes;
  numbers.Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes to clients.", clients.sent);
  numbers.Counter("etcd_network_client_grpc_received_bytes_total", "Bytes from clients.", clients.received);
}

std::string_view TypeOf(const google::protobuf::MethodDescriptor* method) {
  if (method == nullptr) return "unary";
  if (method->client_streaming()) return method->server_streaming() ? "bidi_stream" : "client_stream";
  return method->server_streaming() ? "server_stream" : "unary";
}

// The labels of go-grpc-prometheus, of a path "/package.Service/Method".
std::string LabelsOf(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string service = path.substr(1, slash - 1);
  const std::string name = path.substr(slash + 1);
  const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
      std::string(service).append(".").append(name));
  std::string labels = "grpc_method=\"";
  labels.append(name).append("\",grpc_service=\"").append(service).append("\",grpc_type=\"").append(TypeOf(method));
  return labels.append("\"");
}

// Adds all series of gRPC but the samples of the histogram, whose head comes last. `methods` is keyed by path, and its
// values have the fields `started` and `ended`.
template <class Methods>
void AddCallCounts(Methods methods, Exposition* out) {
  for (std::string& path : frontend::etcd::EtcdFrontend::Methods()) methods.try_emplace(std::move(path));
  const auto& watch = methods["/etcdserverpb.Watch/Watch"];
  const std::uint64_t ended = std::accumulate(watch.ended.begin(), watch.ended.end(), std::uint64_t{0});
  Numbers(out).Gauge("etcd_debugging_mvcc_watch_stream_total", "Streams of watches.",
                     watch.started - std::min(ended, watch.started));
  out->Head("grpc_server_started_total", "Calls begun.", "counter");
  for (const auto& [path, method] : methods) {
    out->Sample("grpc_server_started_total", LabelsOf(path), static_cast<double>(method.started));
  }
  out->Head("grpc_server_handled_total", "Calls ended, by their code.", "counter");
  for (const auto& [path, method] : methods) {
    const std::string labels = LabelsOf(path);
    for (std::size_t code = 0; code < method.ended.size(); ++code) {
      if (method.ended[code] == 0 && code != 0) continue;
      out->Sample("grpc_server_handled_total",
                  std::string("grpc_code=\"").append(kStatusCodeNames[code]).append("\",") + labels,
                  static_cast<double>(method.ended[code]));
    }
  }
  out->Head("grpc_server_handling_seconds", "Duration of completed calls.", "histogram");
}

void AddCalls(const ThreadCounters& reactors, Exposition* out) {
  auto methods = reactors.TotalMetrics().methods;
  methods.try_emplace("/etcdserverpb.KV/Range");  // So that each family has a sample before the first call.
  out->Head("grpc_server_msg_received_total", "gRPC messages received.", "counter");
  for (const auto& [path, method] : methods)
    out->Sample("grpc_server_msg_received_total", LabelsOf(path), static_cast<double>(method.messages_received));
  out->Head("grpc_server_msg_sent_total", "gRPC messages sent.", "counter");
  for (const auto& [path, method] : methods)
    out->Sample("grpc_server_msg_sent_total", LabelsOf(path), static_cast<double>(method.messages_sent));
  AddCallCounts(std::move(methods), out);
  std::map<std::string, std::vector<TimeHistogram>> times;
  for (const ThreadCounters::Thread& thread : reactors.threads()) {
    for (const auto& [path, method] : thread.metrics.methods) times[path].push_back(method.times);
  }
  for (const auto& [path, parts] : times) out->SamplesOfAll("grpc_server_handling_seconds", LabelsOf(path), parts);
}

void AddProcess(Exposition* out) {
  Numbers numbers(out);
  const std::uint64_t open = OpenFiles();
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  numbers.Gauge("process_open_fds", "Open file descriptors.", open);
  numbers.Gauge("process_max_fds", "Maximum number of open file descriptors.", limit.rlim_cur);
  numbers.Gauge("os_fd_used", "Open file descriptors.", open);
  numbers.Gauge("os_fd_limit", "Maximum number of open file descriptors.", limit.rlim_cur);
}

}  // namespace

void AddEtcdMetrics(const MetricsSources& sources, Exposition* out) {
  AddServer(sources, out);
  AddVersions(sources.frontend.options().server_version, out);
  AddBuild(out);
  AddMvcc(sources.machine, out);
  AddDiskAndNetwork(sources, out);
  AddPeers(sources, out);
  if (sources.reactors.has_port()) AddCalls(sources.reactors, out);
  AddProcess(out);
}

void AddEtcdSpaceMetrics(ReplicaId self, std::int64_t quota_bytes, const std::string& etcd_version,
                         const TrafficMeter::MethodTotals& methods, Exposition* out) {
  AddIdAndQuota(self, quota_bytes, out);
  AddVersions(etcd_version, out);
  AddCallCounts(methods, out);
  for (const auto& [path, totals] : methods) totals.AddHistogram("grpc_server_handling_seconds", LabelsOf(path), out);
}

// Nobody polls the leader of a space, so its term stands in for the number of leader changes.
std::string EtcdReplicaMetrics(host::GroupHost& host) {
  Exposition out;
  const replica::GroupStatus status = host.group().status();
  AddConsensus(status, &out);
  AddLeaderChanges(status.leadership.ballot.number, &out);
  AddMvcc(host.machine(), &out);
  return out.Take();
}

std::string EtcdRemoteMetrics(const coord::ClusterView& view, const coord::StatusInfo* status) {
  Exposition out;
  AddLeader(status != nullptr && view.leader, false, &out);
  if (status == nullptr) return out.Take();
  AddLeaderChanges(view.term, &out);
  AddSize(status->size_bytes, &out);
  return out.Take();
}

}  // namespace quorate::server
