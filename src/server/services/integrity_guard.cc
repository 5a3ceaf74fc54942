#include "server/services/integrity_guard.h"

#include <memory>
#include <utility>

#include "base/log.h"
#include "base/version.h"
#include "monitor/health/finding.h"
#include "server/services/space_messages.h"

namespace quorate::server {
namespace {

constexpr std::size_t kDivergencesReported = 5;
constexpr std::size_t kVerifyBatchBytes = 1 << 20;

// The source checks its rows against the state hash. If they do not match, its engine reports a damaged keyspace.
void VerifyRows(const std::shared_ptr<replica::SnapshotSource>& source, std::uint8_t table, std::string key) {
  source->Read(table, std::move(key), kVerifyBatchBytes, [source](Result<std::vector<replica::SnapshotRow>> rows) {
    if (rows.ok() && !rows->empty()) VerifyRows(source, rows->back().table, std::move(rows->back().key));
  });
}

}  // namespace

IntegrityGuard::IntegrityGuard(spaces::SpaceManager& manager, std::function<void(const Status&)> restart)
    : manager_(manager),
      restart_(std::move(restart)),
      auditor_(context_, manager_.replicas(), VersionAndCommit(), std::bind_front(&IntegrityGuard::OnOutvoted, this)) {}

void IntegrityGuard::RestoreQuarantines() {
  const auto restore = [this](GroupId group) {
    if (std::optional<std::string> reason = keyspace_.WhyDiverged(group, ReplicaOf(group))) {
      Quarantine(group, *std::move(reason));
      VerifyReplica(group);
    }
  };
  restore(coord::kSystemGroup);
  for (const auto& [group, replica] : manager_.replicas().all()) restore(group);
}

void IntegrityGuard::OnOutvoted(GroupId group, const spaces::HashComparison& comparison) {
  if (IsQuarantined(group)) return;
  const std::string reason = Describe(comparison);
  const Status marked = keyspace_.MarkDiverged(group, ReplicaOf(group), reason);
  Quarantine(group, reason);
  if (group == coord::kSystemGroup) return restart_(marked);
  if (!marked.ok()) LogError("the quarantine will not survive a restart: " + marked.message());
  VerifyReplica(group);
}

// Startup does not read large values, so only a full scan shows whether the replica fails its own checksums.
void IntegrityGuard::VerifyReplica(GroupId group) {
  auto& host = group == coord::kSystemGroup ? context_.system_group : manager_.replicas().Find(group)->host();
  VerifyRows(host.machine().OpenSnapshot(), 0, {});
}

void IntegrityGuard::Quarantine(GroupId group, std::string reason) {
  LogError("the replica of space " + SpaceName(group) + " is quarantined and serves no client: " + reason +
           ". Run quorate doctor for the next steps");
  reasons_[group] = std::move(reason);
  if (group == coord::kSystemGroup) return context_.system_group.group().Quarantine();
  manager_.replicas().Withdraw(group, spaces::Replica::Withdrawal::kDiverged);
}

bool IntegrityGuard::IsQuarantined(GroupId group) const {
  if (group == coord::kSystemGroup) return context_.system_group.group().quarantined();
  const spaces::Replica* replica = manager_.replicas().Find(group);
  return replica != nullptr && replica->withdrawal() == spaces::Replica::Withdrawal::kDiverged;
}

ReplicaId IntegrityGuard::ReplicaOf(GroupId group) const {
  return group == coord::kSystemGroup ? MemberIdOf(context_.self) : manager_.replicas().Find(group)->spec().self;
}

std::string IntegrityGuard::SpaceName(GroupId group) const {
  return group == coord::kSystemGroup ? std::string(coord::kDefaultSpace)
                                      : manager_.replicas().Find(group)->spec().name;
}

std::string IntegrityGuard::Describe(const spaces::HashComparison& comparison) const {
  const spaces::Nodes nodes = manager_.repairer().nodes();
  std::vector<std::string> names;
  names.reserve(comparison.differing_nodes.size());
  for (const NodeId node : comparison.differing_nodes) names.push_back(NameOfNode(nodes, node));
  std::ranges::sort(names);
  return health::Concat("its state at entry ", comparison.differing_index.value, " differs from that of ",
                        health::FormatNames(names));
}

health::Integrity IntegrityGuard::Report() const {
  health::Integrity report;
  report.agreed_index = static_cast<std::int64_t>(auditor_.system_group_agreed().value);
  for (const auto& [group, reason] : reasons_) {
    if (!IsQuarantined(group)) continue;
    ++report.quarantined;
    if (report.examples.size() < kDivergencesReported) report.examples.push_back({SpaceName(group), true, reason});
  }
  for (const auto& [group, comparison] : auditor_.differing()) {
    if (IsQuarantined(group)) continue;
    ++report.differing;
    if (report.examples.size() == kDivergencesReported) continue;
    report.examples.push_back({SpaceName(group), false, Describe(comparison)});
  }
  return report;
}

}  // namespace quorate::server
