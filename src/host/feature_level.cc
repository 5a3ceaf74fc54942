#include "host/feature_level.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"
#include "coord/errors.h"

namespace quorate::host {
namespace {

std::vector<coord::InitialMember> InitialMembers(const HostOptions& options) {
  std::vector<coord::InitialMember> initial_members;
  if (!options.follows_member_table) return initial_members;
  for (const coord::MemberInfo& member : options.startup_members)
    initial_members.push_back({member.id, member.name, member.peer_urls});
  return initial_members;
}

}  // namespace

FeatureLevelRaiser::FeatureLevelRaiser(const HostOptions& options, GroupBackend& backend, const env::Clock& clock,
                                       std::function<MemberSupport()> get_support)
    : self_(options.self.id),
      initial_members_(InitialMembers(options)),
      max_level_(options.feature_level_max),
      delay_ns_(options.feature_level_delay_ns),
      backend_(backend),
      clock_(clock),
      get_support_(std::move(get_support)) {}

// A cluster below kMembersLevel counts as new, even if clients wrote to it before all initial members had started.
bool FeatureLevelRaiser::NeedsDowngradeWindow() const {
  const coord::Machine& machine = backend_.machine();
  const bool has_data = machine.revision() > 1 || machine.auth().enabled();
  return delay_ns_ != 0 && has_data && !starting_ && machine.feature_level() >= coord::kMembersLevel;
}

bool FeatureLevelRaiser::HasDelayElapsed(std::uint32_t level) {
  if (std::exchange(pending_level_, level) != level) {
    due_ns_ = clock_.MonotonicNs() + delay_ns_;
    LogInfo("every member supports feature level " + std::to_string(level) + ": the cluster stays at " +
            std::to_string(backend_.machine().feature_level()) + " until " +
            FormatTime(clock_.WallNs() + static_cast<std::int64_t>(delay_ns_)) +
            ", so that members can still be downgraded. To enable the new features now: quorate upgrade finish");
  }
  return clock_.MonotonicNs() >= due_ns_;
}

std::optional<std::uint64_t> FeatureLevelRaiser::TimeUntilRaiseNs() const {
  if (pending_level_ <= backend_.machine().feature_level()) return std::nullopt;
  return due_ns_ - std::min(due_ns_, clock_.MonotonicNs());
}

Status FeatureLevelRaiser::ValidateRaise(std::uint32_t level) const {
  if (level <= backend_.machine().feature_level()) return Status::Ok();
  const MemberSupport support = get_support_();
  // The first raise also fills the member table, so only the leader may propose it.
  if (level > support.level || backend_.machine().feature_level() < coord::kMembersLevel)
    return coord::errors::NotCapable();
  return support.all_linked ? Status::Ok() : coord::errors::UnhealthyCluster();
}

void FeatureLevelRaiser::Tick() {
  const coord::Machine& machine = backend_.machine();
  const std::uint32_t current_level = machine.feature_level();
  const bool unknown_members =
      current_level >= coord::kMembersLevel && !initial_members_.empty() && machine.members().empty();
  if (current_level >= coord::kFeatureLevelMax && !unknown_members) return;
  const auto [common_level, linked] = get_support_();
  // With a ZooKeeper or Consul port, a new cluster raises its level part of the way before its last member has started.
  const bool is_leader = backend_.cluster().leader == self_;
  starting_ = unknown_members || (is_leader && current_level < coord::kMembersLevel) ||
              (starting_ && (common_level == 0 || common_level > current_level));
  if (common_level <= current_level && !unknown_members) {
    pending_level_ = 0;
    return;
  }
  if (NeedsDowngradeWindow() && !(HasDelayElapsed(common_level) && linked)) return;
  if (raising_ || !is_leader) return;
  raising_ = true;
  if (common_level > current_level)
    LogInfo("every member supports feature level " + std::to_string(common_level) + ": raising the cluster to it");
  backend_.Propose({}, coord::Command{{}, coord::RaiseFeatureLevel{common_level, initial_members_}},
                   lifetime_.Guard([this](const Result<coord::CommandOutcome>&) { raising_ = false; }));
}

}  // namespace quorate::host
