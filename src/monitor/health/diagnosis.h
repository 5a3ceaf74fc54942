// Diagnoses a cluster from the health reports of its members. The status page and `quorate doctor` share these checks.
// The functions are pure, and take the current time from the reports. The checks of spaces need the space table, and
// are in server/services/space_checks.h.
//
// docs/reference/checks.md lists the checks and their thresholds. The alerts in deploy/monitoring use the same
// thresholds.
//
// Invariant: no remedy that can lose writes is suggested while a majority is known to be running.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "monitor/health/finding.h"
#include "monitor/health/health_report.h"

namespace quorate::server::health {

inline constexpr std::int64_t kBackupAgeSeconds = 26 * 3600;  // One day, plus time to take the next backup.

// ClusterHealth combines the reports that could be collected into one view of the cluster.
class ClusterHealth {
 public:
  // REQUIRES: `reports` is not empty, belongs to one cluster, and has at most one report per member.
  explicit ClusterHealth(std::vector<HealthReport> reports);

  const std::vector<HealthReport>& reports() const { return reports_; }
  // Returns the report that represents the cluster: the leader's, or else the one with the highest commit index.
  const HealthReport& best_report() const { return reports_.front(); }
  const HealthReport* FindReport(ReplicaId member) const;  // Null if the member sent no report.
  bool IsUp(ReplicaId member) const;                       // The member reported, or another member reaches it.
  std::string NameOf(ReplicaId member) const;
  // Returns true for several members on localhost, as `quorate local` creates. Such a cluster is not expected to
  // survive the loss of its machine.
  bool IsLocalCluster() const;
  // Returns a line such as "n1 leads, 3 of 3 members are up".
  std::string Summary() const;

 private:
  std::vector<HealthReport> reports_;
};

// Runs all checks, and returns the findings with the most severe first.
Findings Diagnose(const ClusterHealth& cluster, std::int64_t backup_age_seconds = kBackupAgeSeconds);

// The parts of Diagnose(). Each appends its findings to `out`.

// Checks for a missing leader, missing members and broken links (quorum_checks.cc).
void CheckQuorum(const ClusterHealth& cluster, Findings* out);
// Checks the disk, certificates, lag and limits of one member (member_checks.cc). Fields that the caller does not know
// may be left at their defaults.
void CheckMember(const HealthReport& member, Findings* out);
// Checks for replicas that have diverged (integrity_checks.cc).
void CheckIntegrity(const ClusterHealth& cluster, Findings* out);
// Checks quota and alarms, backups, transactions, clocks, versions, member placement and Consul's health checks
// (cluster_checks.cc).
void CheckSwitch(const ClusterHealth& cluster, Findings* out);
void CheckCluster(const ClusterHealth& cluster, std::int64_t backup_age_seconds, Findings* out);
// Lists the round-trip times between zones, and checks that the election timeout allows for them
// (round_trip_checks.cc).
void CheckRoundTrips(const ClusterHealth& cluster, Findings* out);

// Remedies that the checks of `quorate doctor` use too. `condition` starts the sentence. An empty name or path is shown
// as a placeholder.
Remedy ReplaceRemedy(const std::string& condition, const std::string& name);
Remedy RecoverRemedy(const std::string& condition, const std::string& data_dir);
Remedy BackupRemedy(const std::string& folder);

// Replaces the advice that is wrong for members in pods.
void AdaptRemediesToPods(Findings* findings);

}  // namespace quorate::server::health
