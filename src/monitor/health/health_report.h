// Vitals: how one member is, in its own words. Members tell each other (exchange.h), /vitals tells `quorate doctor`,
// and diagnosis.h judges them.
//
// Plain values, no thread rule. They travel as JSON. Decoding is total: what a build does not know it passes over, what
// is missing or of another type keeps its default, and numbers are cut to a range in which sums cannot overflow.
// Invariant: nothing that a member does depends on them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "monitor/health/access.h"

namespace quorate::server::health {

inline constexpr std::string_view kSilentPeerProblem = "connected, but says nothing";  // one of Seat::trouble

// A row of the member table, and what the one who speaks knows of that member.
struct MemberStatus {
  ReplicaId id;
  std::string name;  // empty: it has never started
  std::string peer_url;
  std::string client_url;
  bool is_voter = true;
  bool reachable = false;  // it is the speaker, or linked to it and not fallen silent
  bool rolled_back = false;
  std::string problem;              // why it is not reached, as far as is known
  std::int64_t silent_ms = -1;      // since the last contact; -1: none since the speaker's start
  std::int64_t clock_ahead_ms = 0;  // of the speaker's, at least
};

struct Certificate {
  std::string flag;  // that names its file: "--peer-cert-file"
  std::string file;
  std::int64_t not_after = 0;  // seconds since 1970
  std::string problem;         // why the file cannot be used; then there is no end
};

struct DiskSpace {
  std::int64_t free_bytes = 0;
  std::int64_t size_bytes = 0;  // 0: not known
};

// A local replica whose state hash differs from that of other replicas.
struct Divergence {
  std::string space;
  bool quarantined = false;
  std::string description;  // "its state at entry 7 differs from that of n1 and n2"
};

struct Integrity {
  std::int64_t agreed_index = 0;  // The newest index at which a peer had this member's hash of the space default.
  std::int64_t quarantined = 0;   // Local replicas.
  std::int64_t differing = 0;     // Local replicas that differ from a peer's and are not quarantined.
  std::vector<Divergence> examples;
};

struct HealthReport {
  ClusterId cluster;
  ReplicaId id;
  std::string name;
  std::string version;
  std::string machine;        // the same for members on one
  bool on_localhost = false;  // no other machine can reach its peer address
  std::string data_dir;
  std::int64_t wall_ms = 0;
  std::int64_t uptime_seconds = 0;

  std::vector<MemberStatus> members;
  ReplicaId leader;  // 0: none is known
  std::int64_t leaderless_seconds = 0;
  std::int64_t term = 0;
  std::int64_t commit = 0;
  std::int64_t lag_entries = 0;  // that others have said are decided, and are not executed here
  std::int64_t lag_seconds = 0;  // since the oldest of them was heard of
  bool installing = false;
  std::int64_t feature_level = 0;
  std::int64_t feature_level_max = 0;
  std::int64_t mixed_versions_seconds = 0;  // for so long it has seen another version than its own

  std::int64_t revision = 0;
  std::int64_t compact_revision = 0;
  std::int64_t size_bytes = 0;
  std::int64_t in_use_bytes = 0;
  std::int64_t quota_bytes = 0;  // 0: none
  bool auto_compaction = false;  // by itself
  bool alarm_no_space = false;
  bool alarm_corrupt = false;
  std::int64_t in_doubt_seconds = 0;  // of the oldest transaction of which a database holds a branch
  std::int64_t backup_ms = 0;         // when a client last took a whole snapshot from any member; 0: not seen

  std::string recovery_problem;                // why --databases has no effect on this member
  std::vector<std::string> database_problems;  // "NAME: problem", as recovery reports them

  DiskSpace disk;
  bool disk_full = false;  // writes are refused
  std::int64_t syncs = 0;  // of the log, in the last minute
  std::int64_t sync_mean_us = 0;
  std::int64_t sync_in_flight_ms = 0;  // so long the one that is under way has taken
  std::string archive_folder;          // the folder in which it has kept what it had when it was set back
  std::int64_t open_files_max = 0;
  std::int64_t connections = 0;
  std::int64_t connections_max = 0;
  std::int64_t spaces = 0;         // of the fleet
  std::int64_t ports_failing = 0;  // of spaces
  std::string port_problem;        // of the first of them
  std::vector<Certificate> certificates;
  Integrity integrity;
  AccessReport access;

  const MemberStatus* FindMember(ReplicaId member) const;  // null: none
  bool CanReach(ReplicaId member) const;
  std::int64_t VoterCount() const;
  std::int64_t ReachableVoterCount() const;
};

// Those of the one who speaks stand first.
std::string EncodeHealthReports(const std::vector<HealthReport>& reports);
std::optional<std::vector<HealthReport>> DecodeHealthReports(std::string_view text);  // never empty

// For who has not said who he is where users are asked for: without addresses, paths, and texts that may hold them.
void RedactReport(HealthReport* report);

}  // namespace quorate::server::health
