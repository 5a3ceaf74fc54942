// Diagnosis: what the vitals of a cluster's members say is wrong. The status page and `quorate doctor` share it.
//
// Thread rule: pure; the time is that of the vitals. docs/guide/monitor.md lists the checks with their limits, and
// deploy/monitoring has alerts with the same. Invariant: nothing that may lose writes is advised while a majority is
// known to run.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "monitor/health/finding.h"
#include "monitor/health/health_report.h"

namespace quorate::server::health {

inline constexpr std::int64_t kBackupAgeSeconds = 26 * 3600;  // a day, and time for the next to be made

// The vitals of those members that could be heard, read together.
class ClusterHealth {
 public:
  // REQUIRES one at least, all of one cluster, one of each member.
  explicit ClusterHealth(std::vector<HealthReport> reports);

  const std::vector<HealthReport>& reports() const { return reports_; }
  // Whose word counts for the whole: the leader's, or else that of who has come furthest.
  const HealthReport& best_report() const { return reports_.front(); }
  const HealthReport* FindReport(ReplicaId member) const;  // null: it was not heard
  bool IsUp(ReplicaId member) const;                       // it was heard, or somebody reaches it
  std::string NameOf(ReplicaId member) const;
  // Several members on 127.0.0.1, as `quorate local` makes them: nobody counts on those outliving their machine.
  bool IsLocalCluster() const;
  // "n1 leads, 3 of 3 members are up"
  std::string Summary() const;

 private:
  std::vector<HealthReport> reports_;
};

// Worst first.
Findings Diagnose(const ClusterHealth& cluster, std::int64_t backup_age_seconds = kBackupAgeSeconds);

// ---- its parts

// quorum_checks.cc: who leads, who is missing, who does not reach whom.
void CheckQuorum(const ClusterHealth& cluster, Findings* out);
// member_checks.cc: disk, certificates, lag and limits of one member. What is not known of it is left at its default.
void CheckMember(const HealthReport& member, Findings* out);
// integrity_checks.cc: replicas that have diverged.
void CheckIntegrity(const ClusterHealth& cluster, Findings* out);
// cluster_checks.cc: data, backups, clocks, versions, and how the members are laid out.
void CheckCluster(const ClusterHealth& cluster, std::int64_t backup_age_seconds, Findings* out);

// For those who know more than vitals say. Arguments may be empty.
Remedy ReplaceRemedy(const std::string& condition, const std::string& name);
Remedy RecoverRemedy(const std::string& condition, const std::string& data_dir);
Remedy BackupRemedy(const std::string& folder);

}  // namespace quorate::server::health
