#include "server/services/site_seeder.h"

#include <algorithm>
#include <string>

#include "base/log.h"
#include "base/time_units.h"

namespace quorate::server {

void SiteSeeder::Tick() {
  const spaces::SpaceContext& context = manager_.context();
  if (finished_ || context.now_ns() < next_attempt_ns_ || !context.system_group.catch_up_state().caught_up()) return;
  const spaces::Nodes nodes = manager_.repairer().nodes();
  const spaces::NodeInfo* self = spaces::FindNode(nodes, context.self);
  if (self == nullptr || self->name != config_.name) return;  // The node has yet to publish its name.
  coord::PlacementPolicy current = context.table().policy();
  finished_ = !AddEntry(nodes, &current);
  if (finished_) return WarnAboutDifferences(*self);
  next_attempt_ns_ = UINT64_MAX;
  const auto change = [this](coord::PlacementPolicy& policy, const spaces::Nodes& latest) {
    AddEntry(latest, &policy);
    return Status::Ok();
  };
  manager_.admin().SetPolicy(change, lifetime_.Guard([this](const Status& status) { OnProposed(status); }));
}

// The zone goes first and alone, so that a role that is refused does not hold it back.
bool SiteSeeder::AddEntry(const spaces::Nodes& nodes, coord::PlacementPolicy* policy) const {
  if (!config_.zone.empty() && std::ranges::count(policy->zones, config_.name, &coord::NodeZone::node) == 0) {
    policy->SetZone(config_.name, config_.zone);
    return true;
  }
  const spaces::NodeInfo* self = spaces::FindNode(nodes, manager_.context().self);
  const bool has_entry = std::ranges::count(policy->roles, config_.name, &coord::NodeRoleEntry::node) != 0;
  if (self == nullptr || has_entry || config_.role == coord::NodeRole::kRegular) return false;
  if (coord::NeverVotes(config_.role) && (!self->is_learner || self->replica_count != 0)) return false;
  policy->SetRole(config_.name, config_.role);
  return true;
}

void SiteSeeder::OnProposed(const Status& status) {
  constexpr int kFailuresBeforeWarning = 20;  // An election may fail the first attempts.
  constexpr std::uint64_t kRetryNs = 250 * kMillisecond, kSlowRetryNs = 5 * kSecond;
  next_attempt_ns_ = 0;
  if (status.ok()) return;
  if (++failures_ == kFailuresBeforeWarning) LogWarn("--zone or --role is not in effect yet: " + status.message());
  next_attempt_ns_ = manager_.context().now_ns() + (failures_ < kFailuresBeforeWarning ? kRetryNs : kSlowRetryNs);
}

void SiteSeeder::WarnAboutDifferences(const spaces::NodeInfo& self) const {
  const std::string fix = ". To change that, run: quorate space node " + config_.name;
  if (!config_.zone.empty() && self.zone != config_.zone)
    LogWarn("--zone is ignored, because the cluster has this node in " +
            (self.zone.empty() ? "no zone" : "zone " + self.zone) + fix + " --zone " + config_.zone);
  if (config_.role == coord::NodeRole::kRegular || self.role == config_.role) return;
  const std::string role(coord::NameOf(config_.role));
  if (coord::NeverVotes(config_.role) && (!self.is_learner || self.replica_count != 0)) {
    return LogWarn("--role " + role +
                   " is ignored, because this node is a voter. If it was promoted, drop the flag. Otherwise remove the "
                   "node, and add it again with: quorate member add --role " +
                   role);
  }
  LogWarn("--role is ignored, because the cluster has this node in the role " + std::string(coord::NameOf(self.role)) +
          fix + " --role " + role);
}

}  // namespace quorate::server
