// HealthReport is one member's description of its own state. Members exchange their reports (report_exchange.h), the
// /vitals endpoint serves them to `quorate doctor`, and diagnosis.h evaluates them.
//
// Reports are plain values, encoded as JSON. Decoding tolerates other versions: unknown fields are skipped, and fields
// that are missing or have the wrong type keep their defaults. Numbers are clamped so that sums cannot overflow.
//
// Invariant: reports are for monitoring only. No decision of a member depends on them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "monitor/health/access.h"

namespace quorate::server::health {

// Values of MemberStatus::problem.
inline constexpr std::string_view kRunsEtcdProblem = "still runs etcd";
inline constexpr std::string_view kSilentPeerProblem = "connected, but says nothing";
// Whether a MemberStatus::problem is a failure of TLS.
bool IsTlsProblem(const std::string& problem);
// Whether it says that the peer is running, but rejects the handshake because of its flags or its version.
bool IsConfigurationProblem(const std::string& problem);

// A row of the member table, with what the reporting member knows about that member.
struct MemberStatus {
  ReplicaId id;
  std::string name;  // Empty if the member has never started.
  std::string peer_url;
  std::string client_url;
  bool is_voter = true;
  bool reachable = false;  // The reporter itself, or connected to it and not silent.
  bool rolled_back = false;
  std::string problem;              // Why the member is unreachable, if known.
  std::int64_t silent_ms = -1;      // Time since the last contact, or -1 if none since the reporter started.
  std::int64_t clock_ahead_ms = 0;  // A lower bound on how far its clock is ahead of the reporter's.
  std::string zone = {};
  std::string role = {};            // Empty for a regular node.
  std::int64_t round_trip_us = -1;  // From the reporter and back, or -1 if unknown.
  std::int64_t incarnation = 0;     // Of its current link. Zero if there is none.
  std::int64_t echo_us = -1;        // See ReportExchange.
  // What a member that waits to be replaced has reported (lifecycle/loss_report.h).
  std::int64_t log_term = 0;
  std::int64_t log_index = 0;
  std::string data_dir = {};

  bool NeverVotes() const;  // It is a read replica or a standby.
};

struct Certificate {
  std::string flag;  // The flag that names the file, such as "--peer-cert-file".
  std::string file;
  std::int64_t not_after = 0;  // Unix time in seconds.
  std::string problem;         // Why the file is unusable. If set, `not_after` is meaningless.
};

struct DiskSpace {
  std::int64_t free_bytes = 0;
  std::int64_t size_bytes = 0;  // Zero if unknown.
};

struct MemoryConsumer {
  std::string space;
  std::string model;  // See CapacityMonitor::Consumer.
  std::int64_t bytes = 0;
};

// See spaces/health/capacity_monitor.h.
struct Memory {
  std::int64_t limit_bytes = 0;
  std::int64_t threshold_bytes = 0;  // At this use, the member has no memory left for more data.
  std::int64_t used_bytes = 0;
  bool is_full = false;
  std::int64_t paused_spaces = 0;         // Including `default`. See spaces/health/memory_brake.h.
  std::vector<MemoryConsumer> consumers;  // The largest first. Only if IsNearlyFull().

  bool IsNearlyFull() const { return is_full || (threshold_bytes > 0 && used_bytes >= threshold_bytes / 10 * 9); }
};

// Whether a member is degraded (spaces/health/disk_state.h).
struct Degradation {
  std::string reason;          // A short name, such as "disk-full". Empty if the member is healthy.
  std::string description;     // Completes the sentence "It is degraded because".
  bool recovering = false;     // The fault has ended, and the member waits before it returns.
  bool stepped_aside = false;  // It sends the clients of the space `default` to other members.
  // The name and the reason of the serving state of `default` (coord/serving_state.h). Empty for an older version.
  std::string serving_state = {};
  std::string serving_reason = {};
};

// A local replica whose state hash differs from that of other replicas.
struct Divergence {
  std::string space;
  bool quarantined = false;
  std::string description;  // "its state at entry 7 differs from that of n1 and n2"
};

struct Integrity {
  std::int64_t agreed_index = 0;  // The newest index at which a peer had the same hash of the space `default`.
  std::int64_t quarantined = 0;   // The number of quarantined local replicas.
  std::int64_t differing = 0;     // Local replicas that differ from a peer's and are not quarantined.
  std::vector<Divergence> examples;
};

// The Consul health checks of one space that do not run because of --check-networks.
struct BlockedChecks {
  std::string space;
  std::int64_t not_run = 0;  // No member that could run them has the flag.
  std::int64_t refused = 0;  // Their targets are outside the networks.
};

// The hosts in the Consul catalog of one space that need an operator. The lists name only the first few.
struct ConsulHosts {
  std::string space;
  std::int64_t waiting_count = 0;  // Imported hosts whose agent has not been replaced yet.
  std::vector<std::string> waiting = {};
  std::int64_t ignoring_count = 0;  // Hosts whose agents have settings that matter and have no effect.
  std::vector<std::string> ignoring = {};
  std::vector<std::string> id_conflicts = {};
};

// A peer address of the site that a promotion has replaced (node/membership/old_site.h).
struct OldAddress {
  std::string address;
  std::string
      problem;  // Set if a node runs there and is not fenced. Completes a sentence that begins with the address.
  bool fenced = false;  // The reporter has fenced a node there.
};

struct OldSite {
  std::vector<OldAddress> addresses;
  bool told_to_stop = false;  // An unauthenticated caller says that it has replaced the reporter's cluster.
};

// The recent refusals by one limit (base/limits/refusals.h).
struct Refusals {
  std::string limit;
  std::int64_t count = 0;
};

struct HealthReport {
  ClusterId cluster;
  ReplicaId id;
  std::string name;
  std::string version;
  std::string machine;        // Equal for members that run on the same machine.
  bool on_localhost = false;  // The peer address is not reachable from other machines.
  std::string data_dir;
  std::int64_t wall_ms = 0;
  std::int64_t uptime_seconds = 0;
  std::int64_t sent_us = -1;  // See ReportExchange.
  std::int64_t election_ms = 0;

  std::vector<MemberStatus> members;
  ReplicaId leader;  // Zero if no leader is known.
  std::int64_t leaderless_seconds = 0;
  std::int64_t term = 0;
  std::int64_t commit = 0;
  std::int64_t log_term = 0;  // Where the log ends, including entries that are not known to be committed.
  std::int64_t log_index = 0;
  std::int64_t lag_entries = 0;  // Entries known to be committed but not yet applied here.
  std::int64_t lag_seconds = 0;  // Time since this member learned of the oldest of those entries.
  bool installing = false;
  std::string history;  // The cluster's history id in hexadecimal. Empty if it has none.
  std::int64_t feature_level = 0;
  std::int64_t feature_level_max = 0;
  std::int64_t mixed_versions_seconds = 0;  // How long a connected peer has run a different version.

  std::int64_t revision = 0;
  std::int64_t compact_revision = 0;
  std::int64_t size_bytes = 0;
  std::int64_t in_use_bytes = 0;
  std::int64_t znode_bytes = 0;   // Part of in_use_bytes.
  std::int64_t consul_bytes = 0;  // Part of in_use_bytes.
  std::int64_t quota_bytes = 0;   // Zero means no limit.
  bool auto_compaction = false;
  bool alarm_no_space = false;
  bool alarm_corrupt = false;
  std::int64_t in_doubt_seconds = 0;  // Age of the oldest transaction with a prepared branch in a database.
  std::int64_t backup_ms = 0;         // When a client last saved a full snapshot from any member. Zero if unknown.

  std::string recovery_problem;                // Why --databases has no effect on this member.
  std::vector<std::string> database_problems;  // Lines of the form "NAME: problem", from recovery.

  DiskSpace disk;
  bool disk_full = false;             // Writes are refused.
  bool disk_reserve_reached = false;  // Only the reserve for deletions and compaction is left.
  Memory memory;
  std::int64_t busiest_thread_percent = 0;  // Of the last second.
  bool refuses_growth = false;  // In `default`, because no majority of its voters has memory and disk space left.
  std::int64_t syncs = 0;       // Log syncs in the last minute.
  std::int64_t sync_mean_us = 0;
  std::int64_t sync_in_flight_ms = 0;  // How long the current write or sync of the log has been running.
  Degradation degradation;
  std::int64_t journal_bytes = 0;
  std::int64_t journal_dropped = 0;  // Lines since the start.
  std::string journal_problem;       // Why the change journal has recently dropped lines.
  std::string archive_folder;        // The folder with this member's data from before a rollback, if any.
  bool log_was_cut = false;          // See wal::kCutShortName.
  std::int64_t open_files_max = 0;
  std::int64_t connections = 0;
  std::int64_t connections_max = 0;
  std::int64_t spaces = 0;         // The number of spaces in the cluster.
  std::int64_t ports_failing = 0;  // Ports of spaces that could not be opened.
  std::string port_problem;        // The errors of the first few such ports.
  std::vector<Certificate> certificates;
  Integrity integrity;
  OldSite old_site;
  std::vector<Refusals> refusals;
  AccessReport access;
  std::vector<BlockedChecks> blocked_checks;  // For the first few spaces that have any.
  std::vector<ConsulHosts> consul_hosts;      // Likewise.
  std::vector<std::string>
      ignored_settings;  // Lines of the form "NAME: consequence". See node/process/ignored_setting.h.
  bool in_pod = false;   // The member runs as `quorate kubernetes serve`.

  const MemberStatus* FindMember(ReplicaId member) const;  // Null if not found.
  bool CanReach(ReplicaId member) const;
  std::int64_t VoterCount() const;
  std::int64_t ReachableVoterCount() const;
};

// By convention, the sender's own report comes first.
std::string EncodeHealthReports(const std::vector<HealthReport>& reports);
// Returns nullopt if `text` holds no report, or if a report lacks its member id.
std::optional<std::vector<HealthReport>> DecodeHealthReports(std::string_view text);

// Removes addresses, paths, and messages that may contain them. This is for unauthenticated callers when authentication
// is enabled.
void RedactReport(HealthReport* report);

}  // namespace quorate::server::health
