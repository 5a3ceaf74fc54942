#include "server/services/standby_service.h"

#include <map>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "frontend/etcd/common/node_method.h"
#include "server/services/space_messages.h"

namespace quorate::server {

void PromotionState::RunPending() {
  constexpr int kTransactionsMax = 1'000;
  if (!pending) return;
  Result<v1::PromotionReport> report = Promote(*pending);
  pending.reset();
  if (!report.ok()) {
    LogError("the promotion failed: " + report.status().message());
    return last.emplace().set_error(report.status().message());
  }
  LogWarn("this standby is now a new cluster. Transactions that are not whole: " +
          std::to_string(report->transactions_size()) + ". The report is in " + report->old_data_path());
  for (const std::string& line : report->replicas()) LogInfo(line);
  if (const int excess = report->transactions_size() - kTransactionsMax; excess > 0) {
    report->mutable_transactions()->DeleteSubrange(kTransactionsMax, excess);
    report->set_transactions_omitted(excess);
  }
  last = *std::move(report);
}

StandbyService::StandbyService(NodeCallDispatcher& calls, const ServeConfig& config, spaces::SpaceManager& manager,
                               PromotionState& state, std::function<void()> restart)
    : config_(config), manager_(manager), state_(state), restart_(std::move(restart)) {
  calls.Register<v1::DescribeStandbyRequest>(NodeMethod::kDescribeStandby,
                                             std::bind_front(&StandbyService::Describe, this));
  calls.Register<v1::PromoteStandbyRequest>(NodeMethod::kPromoteStandby,
                                            std::bind_front(&StandbyService::StartPromotion, this));
}

void StandbyService::Describe(const v1::DescribeStandbyRequest&, const CallReply& reply) {
  if (!manager_.standby_monitor().is_standby() || state_.pending) return reply(MakeStatus({}).SerializeAsString());
  manager_.status_collector().Collect({}, lifetime_.Guard([this, reply](const spaces::Reports& of_spaces) {
    manager_.status_collector().Collect(coord::kSystemGroup,
                                        lifetime_.Guard([this, reply, of_spaces](spaces::Reports all) {
                                          all.insert(of_spaces.begin(), of_spaces.end());
                                          reply(MakeStatus(all).SerializeAsString());
                                        }));
  }));
}

void StandbyService::StartPromotion(const v1::PromoteStandbyRequest& request, const CallReply& reply) {
  constexpr std::uint64_t kReplyNs = 100 * kMillisecond;  // Lets the response leave before the ports close.
  if (const Status allowed = CheckPromotion(request); !allowed.ok()) return reply(allowed);
  LogWarn("an operator promotes this standby: it restarts as a new cluster");
  PromoteOptions& options = state_.pending.emplace();
  options.data_dir = config_.data_dir;
  if (request.bump_revision() != 0) options.bump = request.bump_revision();
  options.accept_loss = request.accept_data_loss();
  options.committed = UsableReplicas();
  for (const auto& [group, replica] : manager_.replicas().all()) {
    if (replica->withdrawal() == spaces::Replica::Withdrawal::kDiverged) options.quarantined.insert(group);
  }
  state_.last.reset();
  context_.node.executor.After(kReplyNs, lifetime_.Guard([this] { restart_(); }));
  reply(MakeStatus({}).SerializeAsString());
}

Status StandbyService::CheckPromotion(const v1::PromoteStandbyRequest& request) const {
  if (!manager_.standby_monitor().is_standby())
    return Status::FailedPrecondition("quorate: node " + config_.name + " is not a standby: see quorate space nodes");
  if (request.bump_revision() < 0 || request.bump_revision() > Revision{1} << 62)
    return Status::InvalidArgument("quorate: the revisions must be raised by a number from 1 to 2^62");
  if (context_.system_group.backend().serving_state() == coord::ServingState::kQuarantined)
    return Status::FailedPrecondition("quorate: this node's state has diverged: promote another standby");
  if (const std::string leader = ReachableLeader(); !leader.empty() && !request.force()) {
    return Status::FailedPrecondition("quorate: nothing was changed, because the first site is not lost: " + leader +
                                      " leads it. To abandon that site anyway, stop its clients and use --force");
  }
  if (request.confirm() != config_.name)
    return Status::InvalidArgument("quorate: nothing was changed: to confirm, give this node's name, " + config_.name);
  return Status::Ok();
}

std::string StandbyService::ReachableLeader() const {
  // A degraded standby hides the leader from its clients, although the first site is alive.
  const ReplicaId leader = context_.system_group.group().leadership().leader.value_or(ReplicaId());
  return leader && context_.IsReachable(leader) ? NameOfNode(manager_.repairer().Members(), leader) : "";
}

CommittedIndexes StandbyService::UsableReplicas() const {
  CommittedIndexes usable{{coord::kSystemGroup, {context_.system_group.machine().applied()}}};
  for (const auto& [group, replica] : manager_.replicas().all()) {
    const spaces::Replica::Stats stats = replica->stats();
    if (stats.applied && replica->withdrawal() != spaces::Replica::Withdrawal::kDiverged)
      usable[group] = {stats.applied};
  }
  for (auto& [group, commit] : usable) commit.is_current = manager_.standby_monitor().StalenessNs(group).has_value();
  return usable;
}

v1::StandbyStatus StandbyService::MakeStatus(const spaces::Reports& reports) const {
  v1::StandbyStatus status;
  status.set_node(config_.name);
  status.set_is_standby(manager_.standby_monitor().is_standby());
  status.set_leader(ReachableLeader());
  status.set_promoting(state_.pending.has_value());
  if (state_.last) *status.mutable_promotion() = *state_.last;
  if (!status.is_standby()) return status;
  const spaces::Nodes nodes = manager_.repairer().Members();
  for (const spaces::NodeInfo& node : nodes) {
    if (node.role == coord::NodeRole::kStandby && !node.reachable) status.add_unreachable_standbys(node.name);
  }
  const CommittedIndexes usable = UsableReplicas();
  const auto add = [&](std::string_view name, GroupId group) {
    v1::StandbyStatus::Replica& replica = *status.add_replicas();
    replica.set_space(std::string(name));
    replica.set_missing(!usable.contains(group));
    LogIndex furthest = replica.missing() ? LogIndex() : usable.at(group).index;
    const auto found = reports.find(group);
    for (const auto& report : found == reports.end() ? std::vector<spaces::ReplicaReport>() : found->second) {
      const spaces::NodeInfo* node = spaces::FindNode(nodes, report.replica);
      if (report.applied <= furthest || node == nullptr || node->role != coord::NodeRole::kStandby) continue;
      furthest = report.applied;
      replica.set_ahead(node->name);
    }
    if (replica.missing()) return;
    replica.set_revision(group == coord::kSystemGroup ? context_.system_group.machine().revision()
                                                      : manager_.replicas().Find(group)->stats().revision);
    if (const auto staleness_ns = manager_.standby_monitor().StalenessNs(group))
      replica.set_staleness_ms(NsToMs(*staleness_ns));
  };
  add(coord::kDefaultSpace, coord::kSystemGroup);
  std::map<std::string_view, GroupId> by_name;
  for (const auto& [group, space] : context_.table().all()) {
    if (space.phase == coord::Space::Phase::kServing) by_name[space.name] = group;
  }
  for (const auto& [name, group] : by_name) add(name, group);
  return status;
}

}  // namespace quorate::server
