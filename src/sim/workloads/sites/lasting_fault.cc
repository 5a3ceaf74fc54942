#include "sim/workloads/sites/lasting_fault.h"

#include <algorithm>
#include <array>

#include "base/time_units.h"
#include "sim/checkers/space_monitors.h"
#include "sim/world/space_runtime.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kCostMaxNs = 3 * kSecond;
constexpr std::uint64_t kRoundNs = 200 * kMillisecond;
constexpr std::uint64_t kObservedNs = 8 * kSecond;  // After the victim has met the fault.
constexpr std::uint64_t kMeetsFaultWithinNs = 30 * kSecond;
constexpr std::size_t kFillerBytes = 48 << 10;
constexpr std::int64_t kLiveLease = std::int64_t{1} << 40;  // Above the ids of the other workloads.
constexpr std::int64_t kLiveTtlSeconds = 5;
constexpr std::int64_t kAbandonedTtlSeconds = 2;
constexpr char kLastingKey[] = "lasting";

constexpr std::array kKindNames{"hung-log", "full-disk", "hung-flush", "cut-off"};
constexpr std::array kRoleNames{"leader", "space-leader", "follower", "tie-breaker", "read-replica"};

// Returns null if the member has no replica of the group.
replica::Group* LocalGroup(Member& member, GroupId group) {
  if (group == coord::kSystemGroup) return &member.group();
  const spaces::Replica* replica = member.spaces().manager().replicas().Find(group);
  return replica == nullptr ? nullptr : &replica->HostUnchecked().group();
}

bool LeadsGroup(Member& member, GroupId group) {
  const replica::Group* local = LocalGroup(member, group);
  return local != nullptr && local->leadership().role == consensus::Role::kLeader;
}

bool Succeeded(const Result<coord::CommandOutcome>& outcome) {
  return outcome.ok() && outcome->status.ok();
}

}  // namespace

std::string LastingFault::Run() {
  const std::size_t kind = random_.Below(kKindNames.size());
  const std::size_t role = random_.Below(kRoleNames.size());
  name_ = std::string(kKindNames.at(kind)) + "-on-" + kRoleNames.at(role);
  groups_.push_back({coord::kSystemGroup});
  for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
    if (space.serving() && space.row.voters.size() >= 3) groups_.push_back({group});
  }
  victim_ = &ChooseVictim(static_cast<Role>(role));
  others_ = cluster_.WithStanding(Standing::kMember);
  std::erase(others_, victim_);
  for (GroupClients& group : groups_) StartClients(group);
  if (!cluster_.RunUntil(now() + kSecond)) return name_;

  Inject(static_cast<Kind>(kind));
  bool met = static_cast<Kind>(kind) == Kind::kCutOff;
  for (std::uint64_t end_ns = now() + (met ? kObservedNs : kMeetsFaultWithinNs); now() < end_ns;) {
    if (!met && VictimHasFault()) {
      met = true;
      end_ns = now() + kObservedNs;
    }
    degraded_since_ns_ = VictimHasFault() ? std::optional(degraded_since_ns_.value_or(now())) : std::nullopt;
    if (!met) WriteFiller();
    for (GroupClients& group : groups_) {
      Write(group);
      UseLeases(group);
      CheckClients(group);
      OfferLeadership(group.group);
    }
    if (!cluster_.RunUntil(now() + kRoundNs)) return name_;
  }
  if (!met) Report(coord::kSystemGroup, "effort", "the member never became degraded");
  return name_;
}

// Falls back to the leader of the system group if no member has the role.
Member& LastingFault::ChooseVictim(Role role) {
  const auto has_role = [&](Member* member) {
    const coord::NodeRole node_role = member->spaces().manager().context().system_group.backend().role();
    switch (role) {
      case Role::kLeader:
        return member->leads();
      case Role::kSpaceLeader:
        return LeadsGroup(*member, groups_.back().group);
      case Role::kFollower:
        return node_role == coord::NodeRole::kRegular && !member->leads();
      case Role::kTieBreaker:
        return node_role == coord::NodeRole::kTieBreaker;
      case Role::kReadReplica:
        return coord::NeverVotes(node_role);
    }
    return false;
  };
  const std::vector<Member*> members = cluster_.WithStanding(Standing::kMember);
  const auto found = std::ranges::find_if(members, has_role);
  return found == members.end() ? *cluster_.leader() : **found;
}

void LastingFault::StartClients(GroupClients& group) {
  for (Member* member : cluster_.WithStanding(Standing::kMember)) {
    Client& client = group.clients.emplace_back(*member, now());
    member->executor().Post([&client, id = group.group] {
      client.member.backend(id).Watch({}, {.key = kLastingKey, .end = {}}, &client, [](const auto&) {});
    });
  }
  group.renews_through = victim_;
  Propose(*victim_, group.group, coord::LeaseGrantRequest{kLiveLease, kLiveTtlSeconds}, [](const auto&) {});
}

void LastingFault::Inject(Kind kind) {
  // The cost of the fault counts from now. The clients have paused for a second.
  for (GroupClients& group : groups_) {
    for (Client& client : group.clients) client.last_write_ns = now();
  }

  switch (kind) {
    case Kind::kHungLog:
      victim_->HangDiskUntil(now() + kHour);
      break;
    case Kind::kFullDisk:
      victim_->FillDiskPermanently();
      break;
    case Kind::kHungFlush:
      victim_->HangFlushesUntil(now() + kHour);
      break;
    case Kind::kCutOff:
      for (const Member* other : others_) {
        cluster_.network().Cut(victim_->id(), other->id());
        cluster_.network().Cut(other->id(), victim_->id());
      }
      break;
  }
}

void LastingFault::Propose(Member& member, GroupId group, coord::CommandBody body,
                           std::function<void(const Result<coord::CommandOutcome>&)> done) {
  member.executor().Post([&member, group, body = std::move(body), done = std::move(done)] {
    member.backend(group).Propose({}, {{}, body}, done);
  });
}

// A full disk or a hung flush goes unnoticed until enough has been written. Only one filler is in flight, because those
// that piled up during the fault would overload the healthy members' flushes afterwards, and count as the fault's cost.
void LastingFault::WriteFiller() {
  if (is_filler_in_flight_) return;
  is_filler_in_flight_ = true;
  const coord::PutRequest filler{"filler", Bytes(std::string(kFillerBytes, 'x'))};
  Propose(*others_.front(), coord::kSystemGroup, filler, [this](const auto&) { is_filler_in_flight_ = false; });
}

void LastingFault::Write(GroupClients& group) {
  for (Client& client : group.clients) {
    const auto record = [this, &group, &client](const Result<coord::CommandOutcome>& outcome) {
      if (!Succeeded(outcome)) return;
      client.last_write_ns = now();
      group.recent_writes.emplace_back(now(), outcome->revision);
    };
    Propose(MemberFor(client, group.group), group.group, coord::PutRequest{kLastingKey, Bytes("value")}, record);
  }
}

// A member that needs a snapshot refuses a client at once, so the client goes on until a member accepts it.
Member& LastingFault::MemberFor(const Client& client, GroupId group) const {
  const auto accepts_clients = [group](Member* member) {
    const replica::Group* local = LocalGroup(*member, group);
    return local == nullptr || !local->awaits_snapshot();
  };
  if (accepts_clients(&client.member)) return client.member;
  const auto found = std::ranges::find_if(others_, accepts_clients);
  return found == others_.end() ? client.member : **found;
}

// The live lease's client starts on the victim. Like etcd's client, it moves only after an error or a lost leader.
void LastingFault::UseLeases(GroupClients& group) {
  if (!group.renews_through->backend(group.group).cluster().leader) group.renews_through = random_.Pick(others_);
  const auto on_renewed = [this, &group](const Result<coord::CommandOutcome>& outcome) {
    if (!outcome.ok()) group.renews_through = random_.Pick(others_);
    if (outcome.ok() && !outcome->status.ok()) Report(group.group, "lease", "a lease expired although it was renewed");
  };
  Propose(*group.renews_through, group.group, coord::LeaseRenewRequest{kLiveLease}, on_renewed);

  const std::int64_t lease = kLiveLease + ++leases_granted_;
  const auto on_granted = [this, &group, lease](const Result<coord::CommandOutcome>& outcome) {
    if (Succeeded(outcome)) group.abandoned_leases[lease] = now() + kAbandonedTtlSeconds * kSecond + kCostMaxNs;
  };
  Propose(*random_.Pick(others_), group.group, coord::LeaseGrantRequest{lease, kAbandonedTtlSeconds}, on_granted);
}

void LastingFault::CheckClients(GroupClients& group) {
  while (!group.recent_writes.empty() && group.recent_writes.front().first + kCostMaxNs < now()) {
    group.overdue = std::max(group.overdue, group.recent_writes.front().second);
    group.recent_writes.pop_front();
  }
  for (const Client& client : group.clients) {
    const std::string where = Numbered(" on member ", client.member.id().value);
    if (&client.member != victim_ && client.last_write_ns + kCostMaxNs < now())
      Report(group.group, "liveness", "no write has succeeded for three seconds" + where);
    if (client.watched < group.overdue && client.member.backend(group.group).cluster().leader)
      Report(group.group, "watch", "a watch is silently three seconds behind" + where);
  }
  const auto& leases = cluster_.monitor().spaces().MonitorFor(group.group).model().leases();
  for (const auto& [lease, deadline_ns] : group.abandoned_leases) {
    if (deadline_ns < now() && leases.contains(lease))
      Report(group.group, "lease", "an abandoned lease does not expire");
  }
}

// Acts as a balancer and as an orderly stop would, once the victim has had a second to announce its fault.
void LastingFault::OfferLeadership(GroupId group) {
  if (!degraded_since_ns_ || now() < *degraded_since_ns_ + kSecond) return;
  const auto leader = std::ranges::find_if(others_, [group](Member* member) { return LeadsGroup(*member, group); });
  if (leader == others_.end()) return;
  const replica::Group& local = *LocalGroup(**leader, group);
  const ReplicaId victim = coord::ReplicaOnNode(victim_->id(), local.membership().voters);
  if (!victim) return;
  if (local.Successor() == victim) Report(group, "placement", "an orderly stop would transfer to the degraded member");
  if (group != coord::kSystemGroup) return;
  (*leader)->executor().Post([this, &member = **leader, victim] {
    member.group().TransferLeadership(victim, 0, [this](replica::Fate fate) {
      if (fate == replica::Fate::kApplied) Report(coord::kSystemGroup, "placement", "the degraded member leads again");
    });
  });
}

bool LastingFault::VictimHasFault() const {
  return victim_->spaces().manager().disk_state().fault() != spaces::DiskFault::kNone;
}

void LastingFault::Report(GroupId group, const char* checker, const std::string& message) {
  cluster_.monitor().spaces().MonitorFor(group).Report(
      checker, "under the lasting fault " + name_ + Numbered(" of member ", victim_->id().value) + ", " + message);
}

}  // namespace quorate::sim
