#include "lifecycle/member_replacer.h"

#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/command.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kFirstWarningDelayNs = 5 * kSecond;
constexpr std::uint64_t kWarningIntervalNs = kMinute;
constexpr std::uint64_t kReportLifetimeNs = 45 * kSecond;  // Each silent peer delays the reports by 3 s.

}  // namespace

void MemberReplacer::OnLossReport(const LossReport& report) {
  if (now_ns_ == 0) return;  // The grace period cannot begin before the first tick.
  ReportedLoss& loss = losses_[report.member];
  loss.report = report;
  loss.last_ns = now_ns_;
  if (loss.first_ns == 0) loss.first_ns = now_ns_;
}

const LossReport* MemberReplacer::FindReport(ReplicaId member) const {
  const auto found = losses_.find(member);
  return found == losses_.end() ? nullptr : &found->second.report;
}

bool MemberReplacer::IsRolledBack(ReplicaId member) const {
  return losses_.contains(member) || memory_.Get(member).rolled_back;
}

// Only the leader acts on a report, because a follower may merely be cut off from the intact member. The period ends
// with a report, so a process that was stopped meanwhile replaces nobody.
bool MemberReplacer::IsDue(ReplicaId member) const {
  if (memory_.Get(member).rolled_back) return true;
  const ReportedLoss& loss = losses_.at(member);
  return backend_.group().leadership().role == consensus::Role::kLeader &&
         loss.last_ns - loss.first_ns >= kReplacementGraceNs;
}

std::vector<coord::MemberInfo> MemberReplacer::RolledBackMembers() const {
  std::vector<coord::MemberInfo> found = backend_.machine().members();
  std::erase_if(found, [this](const coord::MemberInfo& member) { return !IsRolledBack(member.id); });
  return found;
}

std::string MemberReplacer::Describe(const coord::MemberInfo& member) const {
  const std::string description = "member " + member.name +
                                  " was set back: its data directory is an older copy, or its log is truncated. It "
                                  "does not count under its old id";
  if (HasLeader()) return description + ", and returns under a new one by itself";
  return description +
         ", and the others have no majority without it: nothing is written until another member is back. If none can "
         "come back, quorate doctor names the member to recover from";
}

void MemberReplacer::Tick(std::uint64_t now_ns, const std::set<ReplicaId>& linked) {
  now_ns_ = now_ns;
  std::erase_if(losses_, [&](const auto& loss) {
    return linked.contains(loss.first) || now_ns - loss.second.last_ns > kReportLifetimeNs;
  });

  const std::vector<coord::MemberInfo> members = RolledBackMembers();
  if (members.empty() || proposing_) return;
  if (!HasLeader()) {
    if (next_warning_ns_ == 0) next_warning_ns_ = now_ns + kFirstWarningDelayNs;  // An election may be in progress.
    if (now_ns < next_warning_ns_) return;
    next_warning_ns_ = now_ns + kWarningIntervalNs;
    for (const coord::MemberInfo& member : members) LogWarn(Describe(member));
    return;
  }
  next_warning_ns_ = 0;
  if (backend_.machine().feature_level() < coord::kFeatureLevelFloor) return;  // The group is not initialized yet.
  for (const coord::MemberInfo& member : members) {
    if (IsDue(member.id)) Replace(member, "was set back");
  }
}

void MemberReplacer::Replace(const coord::MemberInfo& old, const std::string& reason) {
  if (std::exchange(proposing_, true)) return;
  const auto done = [this, description = old.name + " " + reason](const Status& status) {
    proposing_ = false;
    if (status.ok()) LogInfo("member " + description + ": a new member takes its place, at the same address");
  };
  backend_.ChangeMembers(coord::ReplaceMember{old.id, choose_id_(old.id), old.peer_urls}, lifetime_.Guard(done));
}

std::vector<std::string> MemberReplacer::Problems() const {
  std::vector<std::string> problems;
  for (const coord::MemberInfo& member : RolledBackMembers()) problems.push_back(Describe(member));
  return problems;
}

}  // namespace quorate::server
