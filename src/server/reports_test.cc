// Tests the metrics of a member, with and without a client port, and the log message about a large apply backlog.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <iterator>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>

#include "base/log_setup.h"
#include "base/time_units.h"
#include "env/memory_disk.h"
#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "host/member_testing.h"
#include "monitor/report/metrics.h"
#include "monitor/status/leader_reporter.h"
#include "server/reactors/reactors.h"

namespace quorate::server {
namespace {

using host::kQuota;
using host::kSelf;
using host::TestMember;
using testing::HasSubstr;
using testing::Not;

// Dashboards and alerts depend on these names.
constexpr const char* kMetricNames = R"(
etcd_cluster_version etcd_debugging_mvcc_compact_revision etcd_debugging_mvcc_current_revision
etcd_debugging_mvcc_db_total_size_in_bytes etcd_debugging_mvcc_keys_total etcd_debugging_mvcc_watch_stream_total
etcd_debugging_mvcc_watcher_total etcd_disk_backend_commit_duration_seconds etcd_disk_wal_fsync_duration_seconds
etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_mvcc_delete_total etcd_mvcc_put_total
etcd_network_client_grpc_received_bytes_total etcd_network_client_grpc_sent_bytes_total
etcd_network_peer_received_bytes_total etcd_network_peer_sent_bytes_total etcd_server_has_leader
etcd_server_health_failures etcd_server_health_success etcd_server_id etcd_server_is_leader etcd_server_is_learner
etcd_server_leader_changes_seen_total etcd_server_proposals_applied_total etcd_server_proposals_committed_total
etcd_server_proposals_failed_total etcd_server_proposals_pending etcd_server_quota_backend_bytes etcd_server_version
grpc_server_handled_total grpc_server_handling_seconds grpc_server_started_total os_fd_limit os_fd_used
process_cpu_seconds_total process_max_fds process_open_fds process_resident_memory_bytes quorate_applied_index
quorate_apply_queue_bytes quorate_auth_enabled quorate_auth_revision quorate_auth_tokens quorate_ballot
quorate_blocking_reads_total quorate_build_info quorate_cold_loads_total quorate_commit_index quorate_compact_revision
quorate_compaction_backlog_revisions quorate_etcd_calls quorate_etcd_calls_total quorate_etcd_connections
quorate_etcd_output_bytes quorate_etcd_protocol_errors_total quorate_etcd_tls_failures_total quorate_has_leader
quorate_is_leader quorate_keys quorate_keyspace_backlog_bytes quorate_keyspace_bytes
quorate_keyspace_dead_bytes quorate_keyspace_disk_bytes
quorate_keyspace_failures_total quorate_keyspace_flushes_total quorate_keyspace_in_use_bytes
quorate_keyspace_read_bytes_total quorate_keyspace_written_bytes_total quorate_leases quorate_log_batches_total
quorate_log_first_index quorate_log_segments quorate_log_syncs_total quorate_log_written_bytes_total
quorate_memory_buffered_bytes quorate_memory_cache_bytes quorate_memory_cache_capacity_bytes
quorate_memory_engine_bytes quorate_memory_index_bytes quorate_peer_bad_messages_total quorate_peer_links
quorate_peer_links_lost_total quorate_peer_messages_dropped_total quorate_peer_messages_received_total
quorate_peer_messages_sent_total quorate_peer_received_bytes_total quorate_peer_refused_by_peers_total
quorate_peer_refused_connections_total quorate_peer_sent_bytes_total quorate_proposals_failed_total
quorate_proposals_pending quorate_revision quorate_snapshot_received_bytes_total
quorate_snapshot_sending_seconds_total quorate_snapshot_sent_bytes_total quorate_snapshots_installed_total
quorate_transactions_oldest_in_doubt_seconds quorate_transactions_recovery
)";

// A member whose transport has no peers.
struct ReportsTest : testing::Test {
  ReportsTest() {
    env::TcpTransportOptions options;
    options.cluster = ClusterId(7);
    options.self = kSelf;
    options.incarnation = Incarnation(1);
    options.protocol = "raft";
    transport = env::TcpTransport::Open(loop, random, std::move(options)).value();
    wal::LogOptions log_options;
    log_options.identity = {ClusterId(7), kSelf, consensus::Protocol::kRaft};
    log = wal::Log::Open(disk, member.executor, std::move(log_options)).value();
  }
  std::string Metrics(net::Listener* clients) {
    const Reactors reactors(member.backend, member.executor, clients);
    const host::FeatureLevelRaiser level(host::ThreeMemberOptions(), member.backend, member.clock,
                                         [] { return host::FeatureLevelRaiser::MemberSupport{}; });
    return RenderMetrics({kSelf, member.group, level, *transport, *log, *member.machine, host::kQuota, [] { return 1; },
                          times, frontend, recovery, reactors});
  }

  host::TestMember member;
  env::AsioExecutor loop;
  env::OsRandom random;
  env::MemoryDisk disk{member.executor, 1};
  std::unique_ptr<env::TcpTransport> transport;
  std::unique_ptr<wal::Log> log;
  PeerTimes times;
  frontend::etcd::EtcdFrontend frontend{member.backend, member.executor, random};
  std::string recovery_state;
  RecoveryReport recovery{[this](const std::function<void(std::string_view)>& done) { done(recovery_state); }};
};

TEST_F(ReportsTest, PortMetricsAreExportedOnlyWithAClientPort) {
  const std::string without_port = Metrics(nullptr);
  EXPECT_THAT(without_port, HasSubstr("\nquorate_is_leader 1\n"));
  EXPECT_THAT(without_port, HasSubstr("\nprocess_open_fds "));
  EXPECT_THAT(without_port, Not(HasSubstr("quorate_etcd_connections")));
  net::Reactor reactor(loop.context());
  net::Listener clients(reactor, {}, &frontend, &frontend);
  const std::string all = Metrics(&clients);
  EXPECT_THAT(all, HasSubstr("\nquorate_etcd_connections 0\n"));
  std::istringstream names(kMetricNames);
  for (std::string name; names >> name;) EXPECT_THAT(all, HasSubstr("\n# TYPE " + name + " "));
}

TEST_F(ReportsTest, RecoveryExportsMetricsForEachDatabase) {
  EXPECT_THAT(Metrics(nullptr), HasSubstr("\nquorate_transactions_recovery 0\n"));
  recovery_state = txn::EncodeReport({"n2", {{"orders", 3, 1'000, 2, ""}, {"stock", 0, 0, 0, "connection refused"}}});
  const std::string metrics = Metrics(nullptr);
  for (const char* line :
       {"recovery 1", "prepared{database=\"orders\"} 3", "for_people{database=\"orders\"} 2",
        "trouble{database=\"orders\"} 0", "prepared{database=\"stock\"} 0", "trouble{database=\"stock\"} 1"}) {
    EXPECT_THAT(metrics, HasSubstr("\nquorate_transactions_" + std::string(line) + "\n"));
  }
}

TEST_F(ReportsTest, OnlyALargeApplyBacklogIsLoggedAsBehind) {
  const std::string path = testing::TempDir() + "quorate_reports_test." + std::to_string(::getpid());
  LogSetup setup;
  setup.outputs = {path};
  ASSERT_TRUE(SetUpLog(setup).ok());
  ServiceManager manager;
  ServeConfig config;
  config.self = kSelf;
  LeaderReporter report(config, member.group, member.backend, *transport, manager);
  std::uint64_t now_ns = 0;
  const auto log_with_backlog = [&](std::uint64_t backlog) {
    member.group.current_status.apply_queue_entries = backlog;
    for (const std::uint64_t end = now_ns + 10 * kSecond; now_ns < end; now_ns += kSecond) report.Poll(now_ns);
    FlushLog();
    std::ifstream file(path);
    return std::string(std::istreambuf_iterator<char>(file), {});
  };
  EXPECT_THAT(log_with_backlog(1'000), Not(HasSubstr("behind")));
  EXPECT_THAT(log_with_backlog(1'000'000),
              HasSubstr("this member has been behind for 5 s: 1000000 committed entries are waiting"));
  EXPECT_THAT(log_with_backlog(0), HasSubstr("this member has caught up"));
  EXPECT_TRUE(SetUpLog({}).ok());
  std::remove(path.c_str());
}

}  // namespace
}  // namespace quorate::server
