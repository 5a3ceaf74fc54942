#include "node/membership/member_replacer.h"

#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/command.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kFirstWarningDelayNs = 5 * kSecond;
constexpr std::uint64_t kWarningIntervalNs = kMinute;
constexpr std::uint64_t kIdMask = ~(std::uint64_t{1} << 63);  // Some etcd clients print ids as signed numbers.

}  // namespace

MemberReplacer::MemberReplacer(const env::IncarnationTracker& memory, coord::Machine& machine, replica::Group& group,
                               env::Random& random)
    : memory_(memory), machine_(machine), group_(group), random_(random) {}

std::vector<coord::MemberInfo> MemberReplacer::RolledBackMembers() const {
  std::vector<coord::MemberInfo> found;
  for (const auto& [id, known] : memory_.all()) {
    if (!known.rolled_back) continue;
    for (const coord::MemberInfo& member : machine_.members()) {
      if (member.id == id) found.push_back(member);
    }
  }
  return found;
}

std::string MemberReplacer::Describe(const coord::MemberInfo& member) const {
  const std::string description =
      "member " + member.name +
      " was set back: its data directory is older than what it had promised. It does not count "
      "under its old id";
  if (HasLeader()) return description + ", and returns under a new one by itself";
  return description +
         ", and the others have no majority without it: nothing is written until another member is back. If none can "
         "come back, start a new cluster from this member's data: stop this member, then run quorate recover "
         "--data-dir DIR";
}

void MemberReplacer::Tick(std::uint64_t now_ns) {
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
  if (machine_.feature_level() < coord::kMembersLevel) return;
  Replace(members.front(), "was set back");
}

void MemberReplacer::Replace(const coord::MemberInfo& old, const std::string& reason) {
  if (std::exchange(proposing_, true)) return;
  const ReplicaId id((random_.Next() & kIdMask) | 1);
  coord::Command command{{}, coord::ReplaceMember{old.id, id, old.peer_urls}};
  command.envelope.auth_revision = coord::ServerIdentity().auth_revision;  // Acts as root if auth is enabled.
  group_.Propose(coord::EncodeCommand(command, machine_.feature_level()), 0,
                 lifetime_.Guard([this, description = old.name + " " + reason](const replica::ProposeResult& result) {
                   proposing_ = false;
                   const auto* outcome = dynamic_cast<const coord::CommandOutcome*>(result.outcome.get());
                   if (outcome == nullptr || !outcome->status.ok()) return;
                   LogInfo("member " + description + ": a new member takes its place, at the same address");
                 }));
}

std::vector<std::string> MemberReplacer::Problems() const {
  std::vector<std::string> problems;
  for (const coord::MemberInfo& member : RolledBackMembers()) problems.push_back(Describe(member));
  return problems;
}

}  // namespace quorate::server
