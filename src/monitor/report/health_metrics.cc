#include "monitor/report/health_metrics.h"

#include <algorithm>

namespace quorate::server {

void AddHealthMetrics(const health::HealthReport& report, Exposition* out) {
  const auto gauge = [out](const char* name, const char* help, auto value) {
    out->Gauge(name, help, static_cast<double>(value));
  };
  gauge("quorate_uptime_seconds", "time since this member began to serve", report.uptime_seconds);
  gauge("quorate_voters", "members that vote", report.VoterCount());
  gauge("quorate_voters_reached", "voters that this member can reach, including itself", report.ReachableVoterCount());
  gauge("quorate_lag_seconds", "time since this member learned of the oldest committed entry that it has not applied",
        report.lag_seconds);
  gauge("quorate_versions_mixed_seconds", "how long another member has been running a different version",
        report.mixed_versions_seconds);
  gauge("quorate_auto_compaction", "1 if automatic compaction is enabled", report.auto_compaction);
  gauge("quorate_connections_max", "maximum number of client connections", report.connections_max);
  gauge("quorate_disk_full", "1 while the disk is full, or has only its reserve for deletions left",
        report.disk_full || report.disk_reserve_reached);
  gauge("quorate_memory_limit_bytes", "memory limit of the cgroup, or else the machine's memory",
        report.memory.limit_bytes);
  gauge("quorate_memory_threshold_bytes", "memory use at which this member has none left for more data",
        report.memory.threshold_bytes);
  gauge("quorate_memory_used_bytes", "memory in use, without the page cache", report.memory.used_bytes);
  gauge("quorate_memory_full", "1 while this member has no memory left for more data", report.memory.is_full);
  gauge("quorate_disk_sync_waiting_seconds", "how long the current write or sync of the log has been running",
        report.sync_in_flight_ms / 1e3);
  gauge("quorate_degraded", "1 while this member's disk hangs or is full, and until the member has recovered",
        !report.degradation.reason.empty());
  gauge("quorate_stepped_aside",
        "1 while this member is degraded, lacks memory or needs a snapshot, and sends the clients of `default` away",
        report.degradation.stepped_aside);
  gauge("quorate_journal_bytes", "size of the change journal's files", report.journal_bytes);
  out->Counter("quorate_journal_dropped_total",
               "lines that the change journal has dropped because its disk was slow, full or failing",
               static_cast<double>(report.journal_dropped));
  gauge("quorate_replicas_quarantined", "local replicas that serve no client because a majority has another state",
        report.integrity.quarantined);
  gauge("quorate_replicas_differing", "other local replicas whose state hash differs from that of a peer",
        report.integrity.differing);
  const auto has_problem = [](const health::OldAddress& old) { return !old.problem.empty(); };
  gauge("quorate_old_site_unfenced",
        "1 while a node runs at the site that a promotion has replaced, or this is such a node",
        report.old_site.told_to_stop || std::ranges::any_of(report.old_site.addresses, has_problem));
  if (report.disk.size_bytes > 0) {
    gauge("quorate_disk_free_bytes", "free space on the data directory's file system", report.disk.free_bytes);
    gauge("quorate_disk_size_bytes", "size of the data directory's file system", report.disk.size_bytes);
  }
  gauge("quorate_backup_age_seconds",
        "time since a client saved a complete snapshot from any member; the uptime if no backup is known",
        report.backup_ms == 0 ? report.uptime_seconds : (report.wall_ms - report.backup_ms) / 1000);
  std::int64_t behind_ms = 0;
  for (const health::MemberStatus& peer : report.members) behind_ms = std::max(behind_ms, peer.clock_ahead_ms);
  gauge("quorate_clock_behind_seconds", "lower bound on how far another member's clock is ahead of this member's",
        behind_ms / 1e3);
  std::int64_t round_trip_us = 0;
  for (const health::MemberStatus& peer : report.members) round_trip_us = std::max(round_trip_us, peer.round_trip_us);
  gauge("quorate_round_trip_max_seconds", "the longest round trip to a member that this member can reach",
        round_trip_us / 1e6);
  out->Head("quorate_alarm", "1 while the alarm is raised", "gauge");
  out->Sample("quorate_alarm", "type=\"NOSPACE\"", report.alarm_no_space ? 1 : 0);
  out->Sample("quorate_alarm", "type=\"CORRUPT\"", report.alarm_corrupt ? 1 : 0);
  if (report.certificates.empty()) return;
  out->Head("quorate_certificate_remaining_seconds", "time until the certificate expires; 0 if its file cannot be used",
            "gauge");
  for (const health::Certificate& certificate : report.certificates) {
    const std::int64_t seconds_left = certificate.problem.empty() ? certificate.not_after - report.wall_ms / 1000 : 0;
    out->Sample("quorate_certificate_remaining_seconds", "flag=\"" + certificate.flag + "\"",
                static_cast<double>(seconds_left));
  }
}

}  // namespace quorate::server
