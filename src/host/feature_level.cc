#include "host/feature_level.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"
#include "coord/errors.h"

namespace quorate::host {

FeatureLevelRaiser::FeatureLevelRaiser(const HostOptions& options, GroupBackend& backend, const env::Clock& clock,
                                       std::function<MemberSupport()> get_support)
    : self_(options.self.id),
      max_level_(options.feature_level_max),
      delay_ns_(options.feature_level_delay_ns),
      backend_(backend),
      clock_(clock),
      get_support_(std::move(get_support)) {}

bool FeatureLevelRaiser::NeedsDowngradeWindow() const {
  const coord::Machine& machine = backend_.machine();
  const bool has_data = machine.revision() > 1 || machine.auth().enabled();
  return delay_ns_ != 0 && has_data;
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
  if (level > support.level) return coord::errors::NotCapable();
  return support.all_linked ? Status::Ok() : coord::errors::UnhealthyCluster();
}

void FeatureLevelRaiser::Tick() {
  const std::uint32_t current_level = backend_.machine().feature_level();
  if (current_level >= coord::kFeatureLevelMax) return;
  const auto [common_level, linked] = get_support_();
  if (common_level <= current_level) {
    pending_level_ = 0;
    return;
  }
  if (NeedsDowngradeWindow() && !HasDelayElapsed(common_level)) return;
  if (raising_ || !linked || backend_.cluster().leader != self_) return;

  raising_ = true;
  LogInfo("every member supports feature level " + std::to_string(common_level) + ": raising the cluster to it");
  backend_.Propose({}, coord::Command{{}, coord::RaiseFeatureLevel{common_level, {}}},
                   lifetime_.Guard([this](const Result<coord::CommandOutcome>&) { raising_ = false; }));
}

}  // namespace quorate::host
