#include "monitor/report/vitals_metrics.h"

#include <algorithm>

namespace quorate::server {

void AddHealthMetrics(const health::HealthReport& own, Exposition* out) {
  const auto gauge = [out](const char* name, const char* help, auto value) {
    out->Gauge(name, help, static_cast<double>(value));
  };
  gauge("quorate_uptime_seconds", "since this member began to serve", own.uptime_seconds);
  gauge("quorate_voters", "members that vote", own.Voters());
  gauge("quorate_voters_reached", "voters that this member hears, itself included", own.VotersReached());
  gauge("quorate_lag_seconds", "since this member heard of the oldest decided entry that it has not executed",
        own.lag_seconds);
  gauge("quorate_versions_mixed_seconds", "for so long another member has had another version", own.mixed_seconds);
  gauge("quorate_auto_compaction", "1 when old revisions are forgotten by themselves", own.compacts);
  gauge("quorate_connections_max", "client connections that this member takes", own.connections_max);
  gauge("quorate_disk_full", "1 while writes are refused for want of room on the disk", own.disk_full);
  gauge("quorate_disk_sync_waiting_seconds", "so long the sync that is under way has taken", own.sync_waits_ms / 1e3);
  gauge("quorate_replicas_quarantined", "local replicas that serve no client because a majority has another state",
        own.integrity.quarantined);
  gauge("quorate_replicas_differing", "other local replicas whose state hash differs from that of a peer",
        own.integrity.differing);
  if (own.disk.size_bytes > 0) {
    gauge("quorate_disk_free_bytes", "on the data directory's file system", own.disk.free_bytes);
    gauge("quorate_disk_size_bytes", "of the data directory's file system", own.disk.size_bytes);
  }
  gauge("quorate_backup_age_seconds",
        "since a client took a whole snapshot from any member; if none was seen, since the start",
        own.backup_ms == 0 ? own.uptime_seconds : (own.wall_ms - own.backup_ms) / 1000);
  std::int64_t behind_ms = 0;
  for (const health::MemberStatus& peer : own.members) behind_ms = std::max(behind_ms, peer.clock_ahead_ms);
  gauge("quorate_clock_behind_seconds", "by so much at least another member's clock is ahead", behind_ms / 1e3);
  out->Head("quorate_alarm", "1 while the alarm is raised", "gauge");
  out->Sample("quorate_alarm", "type=\"NOSPACE\"", own.alarm_no_space ? 1 : 0);
  out->Sample("quorate_alarm", "type=\"CORRUPT\"", own.alarm_corrupt ? 1 : 0);
  if (own.certificates.empty()) return;
  out->Head("quorate_certificate_remaining_seconds", "until the certificate ends; 0 if its file cannot be used",
            "gauge");
  for (const health::Certificate& certificate : own.certificates) {
    const std::int64_t left = certificate.problem.empty() ? certificate.ends - own.wall_ms / 1000 : 0;
    out->Sample("quorate_certificate_remaining_seconds", "flag=\"" + certificate.flag + "\"",
                static_cast<double>(left));
  }
}

}  // namespace quorate::server
