// Implements CheckIntegrity(), which reports replicas that have diverged.
#include <set>

#include "monitor/health/diagnosis.h"

namespace quorate::server::health {
namespace {

Remedy RebuildRemedy(const std::string& condition, const HealthReport& member) {
  const std::string keyspace = (member.data_dir.empty() ? "DIR" : member.data_dir) + "/keyspace";
  return {
      Concat(condition, ", stop ", member.name,
             ", move its keyspace aside and start it again. It keeps its log and its votes, and rebuilds its state. "
             "First move away every space whose only replica is there"),
      Concat("mv -T ", ShellQuote(keyspace, "DIR"), " ", ShellQuote(keyspace + ".diverged"))};
}

std::string DescribeSpace(const Divergence& divergence) {
  return divergence.space.empty() ? "a space" : "space " + divergence.space;
}

}  // namespace

void CheckIntegrity(const ClusterHealth& cluster, Findings* out) {
  std::set<std::string> reported;  // Every replica of a space reports the same difference from its own side.
  for (const HealthReport& member : cluster.reports()) {
    for (const Divergence& divergence : member.integrity.examples) {
      if (!divergence.quarantined) continue;
      reported.insert(divergence.space);
      out->push_back({Severity::kCritical,
                      Check::kDiverged,
                      member.name,
                      Concat("the replica of ", DescribeSpace(divergence), " on ", member.name,
                             " has diverged and serves no client: ", divergence.description),
                      {RebuildRemedy("If the majority has the right data", member),
                       {"Otherwise see \"Diverged replicas\" in docs/guide/operate.md"}}});
    }
  }
  for (const HealthReport& member : cluster.reports()) {
    for (const Divergence& divergence : member.integrity.examples) {
      if (!reported.insert(divergence.space).second) continue;
      out->push_back(
          {Severity::kCritical,
           Check::kDiverged,
           member.name,
           Concat("the replicas of ", DescribeSpace(divergence), " have diverged, and all still serve clients. ",
                  member.name, " reports that ", divergence.description),
           {{"Start all members on one build. A majority of the voters then quarantines the replica that "
             "differs from it"},
            {"If there is no such majority, see \"Diverged replicas\" in docs/guide/operate.md"}}});
    }
  }
}

}  // namespace quorate::server::health
