#include "host/feature_level.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"
#include "coord/errors.h"

namespace quorate::host {
namespace {

std::vector<coord::InitialMember> FirstMembers(const HostOptions& options) {
  std::vector<coord::InitialMember> first;
  if (!options.follows_table) return first;
  for (const coord::MemberInfo& member : options.startup_members) first.push_back({member.id, member.name, member.peer_urls});
  return first;
}

}  // namespace

FeatureLevelRaiser::FeatureLevelRaiser(const HostOptions& options, GroupBackend& backend, const env::Clock& clock,
                                       std::function<Common()> common)
    : self_(options.self.id),
      first_(FirstMembers(options)),
      known_(options.feature_level_max),
      delay_ns_(options.feature_level_delay_ns),
      backend_(backend),
      clock_(clock),
      common_(std::move(common)),
      alive_(std::make_shared<const bool>(true)) {}

// Below the members' level a cluster is new, whatever was written while it waited for its last first member.
bool FeatureLevelRaiser::NeedsDowngradeWindow() const {
  const coord::Machine& machine = backend_.machine();
  const bool has_data = machine.revision() > 1 || machine.auth().enabled();
  return delay_ns_ != 0 && has_data && !restored_ && machine.feature_level() >= coord::kMembersLevel;
}

bool FeatureLevelRaiser::HasWaitedFor(std::uint32_t level) {
  if (std::exchange(awaited_, level) != level) {
    due_ns_ = clock_.MonotonicNs() + delay_ns_;
    LogInfo("every member knows feature level " + std::to_string(level) + ": the cluster stays at " +
            std::to_string(backend_.machine().feature_level()) + " until " +
            FormatTime(clock_.WallNs() + static_cast<std::int64_t>(delay_ns_)) +
            ", so that members can go back to their former build. To use what is new now: quorate upgrade finish");
  }
  return clock_.MonotonicNs() >= due_ns_;
}

std::optional<std::uint64_t> FeatureLevelRaiser::RisesInNs() const {
  if (awaited_ <= backend_.machine().feature_level()) return std::nullopt;
  return due_ns_ - std::min(due_ns_, clock_.MonotonicNs());
}

Status FeatureLevelRaiser::Check(std::uint32_t level) const {
  if (level <= backend_.machine().feature_level()) return Status::Ok();
  const Common common = common_();
  // The first rise enters the members, and so is the leader's.
  if (level > common.level || backend_.machine().feature_level() < coord::kMembersLevel)
    return coord::errors::NotCapable();
  return common.linked ? Status::Ok() : coord::errors::UnhealthyCluster();
}

void FeatureLevelRaiser::Tick() {
  const coord::Machine& machine = backend_.machine();
  const std::uint32_t now = machine.feature_level();
  const bool unknown_members = now >= coord::kMembersLevel && !first_.empty() && machine.members().empty();
  if (now >= coord::kFeatureLevelMax && !unknown_members) return;
  const auto [common, linked] = common_();
  restored_ = unknown_members || (restored_ && (common == 0 || common > now));
  if (common <= now && !unknown_members) {
    awaited_ = 0;
    return;
  }
  if (NeedsDowngradeWindow() && !(HasWaitedFor(common) && linked)) return;
  if (raising_ || backend_.cluster().leader != self_) return;
  raising_ = true;
  if (common > now)
    LogInfo("every member knows feature level " + std::to_string(common) + ": raising the cluster to it");
  backend_.Propose({}, coord::Command{{}, coord::RaiseFeatureLevel{common, first_}},
                   [this, alive = std::weak_ptr<const bool>(alive_)](const Result<coord::CommandOutcome>&) {
                     if (!alive.expired()) raising_ = false;
                   });
}

}  // namespace quorate::host
